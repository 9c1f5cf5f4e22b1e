import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto'

/** An X.509 certificate and its key, as PEM. */
export interface Certificate {
  readonly name: string
  readonly cert: string
  readonly key: string
}

export interface CertificateOptions {
  /** Without one, the certificate is a self-signed CA. */
  readonly issuer?: Certificate
  /** The years in which its validity begins and ends. */
  readonly years?: readonly [from: number, to: number]
}

/** Node cannot issue certificates, and tests may not need openssl, so this writes DER (RFC 5280). */
export function createCertificate(name: string, options: CertificateOptions = {}): Certificate {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  const body = toBeSigned(name, publicKey, options)
  const signature = sign('sha256', body, options.issuer?.key ?? key)
  const signed = sequence(body, ECDSA_WITH_SHA256, der(0x03, Buffer.of(0), signature))
  const lines = signed.toString('base64').match(/.{1,64}/g) ?? []
  const cert = `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`
  return { name, cert, key }
}

function toBeSigned(name: string, publicKey: KeyObject, options: CertificateOptions): Buffer {
  const { issuer, years = [2000, 2200] } = options
  return sequence(
    VERSION_3,
    SERIAL_NUMBER,
    ECDSA_WITH_SHA256,
    commonName(issuer?.name ?? name),
    sequence(...years.map((year) => der(0x18, Buffer.from(`${year}0101000000Z`)))),
    commonName(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    ...(issuer === undefined ? [der(0xa3, sequence(IS_CA))] : []),
  )
}

const VERSION_3 = Buffer.from('a003020102', 'hex')
const SERIAL_NUMBER = Buffer.from('020101', 'hex')
const ECDSA_WITH_SHA256 = Buffer.from('300a06082a8648ce3d040302', 'hex')
const COMMON_NAME = Buffer.from('0603550403', 'hex')
const IS_CA = Buffer.from('300f0603551d130101ff040530030101ff', 'hex')

function commonName(name: string): Buffer {
  return sequence(der(0x31, sequence(COMMON_NAME, der(0x0c, Buffer.from(name)))))
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return der(0x30, ...parts)
}

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const size = content.length
  const long = size < 256 ? [0x81, size] : [0x82, size >> 8, size & 0xff]
  return Buffer.concat([Buffer.of(tag, ...(size < 128 ? [size] : long)), content])
}
