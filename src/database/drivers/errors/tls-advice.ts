import { property, textProperty } from '../property.ts'

/** The TLS configuration of a connection that could not be opened. */
export interface TlsContext {
  /** Where the user configures TLS: in the URL, or in the `ssl` option of a pool or postgres.js. */
  readonly source: 'url' | 'option'
  /** The driver's `ssl` setting, after it has parsed the URL. */
  readonly ssl?: unknown
  /** The pool has an `ssl` option, which node-postgres discards in favor of the URL. */
  readonly isOptionIgnored?: boolean
  /** With `uselibpqcompat=true`, node-postgres does not know `sslmode=no-verify`. */
  readonly isLibpqCompatible?: boolean
}

export interface TlsAdvice {
  readonly cause: string
  readonly fix: string
}

/** Explains an error of a connection attempt. Undefined if it has nothing to do with TLS. */
export function tlsAdvice(error: unknown, context: TlsContext): TlsAdvice | undefined {
  const failure: Failure = {
    ...context,
    error,
    code: textProperty(error, 'code') ?? '',
    message: textProperty(error, 'message') ?? '',
    settings: settingsFor(context),
  }
  const advice =
    configurationAdvice(failure) ??
    loginAdvice(failure) ??
    (usesTls(context) ? (certificateAdvice(failure) ?? handshakeAdvice(failure)) : undefined)
  if (advice === undefined || context.isOptionIgnored !== true) return advice
  const note = "The pool's ssl option has no effect while the URL has TLS parameters."
  return { ...advice, fix: `${advice.fix} ${note}` }
}

interface Failure extends TlsContext {
  readonly error: unknown
  readonly code: string
  readonly message: string
  readonly settings: Settings
}

type Settings = Readonly<
  Record<'publicCa' | 'privateCa' | 'anyHost' | 'unverified' | 'disabled' | 'client', string>
>

const URL_SETTINGS: Settings = {
  publicCa: 'sslmode=verify-full in the URL',
  privateCa: 'sslmode=verify-full&sslrootcert=/path/to/ca.pem in the URL',
  anyHost:
    'sslmode=verify-ca&sslrootcert=/path/to/ca.pem&uselibpqcompat=true in the URL (pg 8.16 or later)',
  unverified: 'sslmode=no-verify in the URL',
  disabled: 'sslmode=disable in the URL',
  client: 'sslcert=/path/to/client.pem&sslkey=/path/to/client.key in the URL',
}

const OPTION_SETTINGS: Settings = {
  publicCa: 'ssl: true',
  privateCa: "ssl: { ca: readFileSync('/path/to/ca.pem') }",
  anyHost: "ssl: { ca: readFileSync('/path/to/ca.pem'), checkServerIdentity: () => undefined }",
  unverified: 'ssl: { rejectUnauthorized: false }',
  disabled: 'ssl: false',
  client:
    "ssl: { cert: readFileSync('/path/to/client.pem'), key: readFileSync('/path/to/client.key') } beside your other ssl options",
}

function settingsFor({ source, isLibpqCompatible }: TlsContext): Settings {
  if (source === 'option') return OPTION_SETTINGS
  if (isLibpqCompatible !== true) return URL_SETTINGS
  return { ...URL_SETTINGS, unverified: 'sslmode=no-verify&uselibpqcompat=false in the URL' }
}

function usesTls({ ssl }: TlsContext): boolean {
  return Boolean(ssl) && ssl !== 'disable'
}

/** Settings that the driver cannot apply. */
function configurationAdvice(failure: Failure): TlsAdvice | undefined {
  const { error, message, settings, ssl, source } = failure
  // Without `ssl` the URL was not parsed. Later file errors come from a password function.
  if (source === 'url' && ssl === undefined && property(error, 'syscall') !== undefined) {
    return property(error, 'path') === 'system'
      ? {
          cause: 'node-postgres does not support sslrootcert=system.',
          fix: `To use the CAs that Node trusts, remove sslrootcert and set ${settings.publicCa}.`,
        }
      : {
          cause: 'A TLS file that the URL names cannot be read.',
          fix: `Check sslrootcert, sslcert and sslkey. Relative paths start at ${process.cwd()}, and ~ is not expanded.`,
        }
  }
  if (message.includes('verify-ca requires')) {
    return { cause: 'The URL names no CA certificate.', fix: `Set ${settings.anyHost}.` }
  }
  if (message.includes('sslnegotiation')) {
    return {
      cause: 'The TLS settings are not valid.',
      fix: 'Set sslnegotiation=postgres in the URL, or remove the setting.',
    }
  }
  if (message.startsWith('channel_binding is require')) {
    return {
      cause: 'Channel binding needs TLS and SCRAM authentication.',
      fix: "Use both or, to connect without this check, set channel_binding: 'prefer'.",
    }
  }
  if (!message.startsWith('invalid ssl value')) return undefined
  return {
    cause: 'node-postgres does not know this TLS setting.',
    fix: `Set ${settings.publicCa} for TLS, or ${settings.disabled} for no encryption.`,
  }
}

/** Rejections by the server (28000), or by a pooler with a code of its own. */
function loginAdvice(failure: Failure): TlsAdvice | undefined {
  const { error, code, message, settings } = failure
  if (property(error, 'severity') === undefined) return undefined
  if (/client certificate|certificate authentication/i.test(message)) return clientAdvice(failure)
  // The server does not say whether a rule would match with the other kind of connection.
  const isHba = code === '28000' && message.includes('pg_hba.conf') && !message.includes('[local]')
  const otherwise = 'Otherwise allow this user and host in pg_hba.conf (see pg_hba_file_rules).'
  const enable = `${settings.publicCa}, or for a private CA ${settings.privateCa}`
  if (isHba) {
    return usesTls(failure)
      ? {
          cause: 'No rule allows this login with TLS.',
          fix: `If the server allows it only without encryption, set ${settings.disabled}. ${otherwise}`,
        }
      : {
          cause: 'No rule allows this login without TLS.',
          fix: `If the server requires TLS, set ${enable}. ${otherwise}`,
        }
  }
  if (usesTls(failure) || !/\b(?:SSL|TLS)\b.* required|sslmode=/i.test(message)) return undefined
  return { cause: 'The server requires TLS.', fix: `Set ${enable}.` }
}

function clientAdvice({ ssl, settings }: Failure): TlsAdvice {
  return {
    cause:
      property(ssl, 'cert') === undefined || property(ssl, 'key') === undefined
        ? 'The server requires a TLS client certificate and its key.'
        : 'The server rejected the TLS client certificate.',
    fix: `Set ${settings.client}. The certificate must be current, issued for this user, and signed by a CA that the server trusts.`,
  }
}

/** The verification of the server's certificate failed. */
function certificateAdvice({ code, ssl, settings }: Failure): TlsAdvice | undefined {
  const unverified = `To encrypt without verifying the server, which allows man-in-the-middle attacks, set ${settings.unverified}.`
  if (UNTRUSTED.test(code)) {
    return {
      cause: property(ssl, 'ca')
        ? "The server's TLS certificate is not signed by the given CA, or the CA file is incomplete or not PEM."
        : "The server's TLS certificate is not signed by a CA that Node trusts.",
      fix: `Get the CA certificate from your provider and set ${settings.privateCa}. ${unverified}`,
    }
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return {
      cause: "The server's TLS certificate is for another host name.",
      fix: `Connect to a name in the certificate. To verify only a private CA and not the name, set ${settings.anyHost}.`,
    }
  }
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID') {
    return {
      cause: 'The TLS certificate of the server or of its CA is outside its validity period.',
      fix: `Check this machine's clock, and renew the certificate. ${unverified}`,
    }
  }
  if (!INVALID_CERTIFICATE.test(code)) return undefined
  return {
    cause: "The server's TLS certificate is not valid.",
    fix: `Replace it on the server. ${unverified}`,
  }
}

// Node's X509 error codes have no common prefix.
const UNTRUSTED =
  /SELF_SIGNED_CERT|^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|^CERT_(?:UNTRUSTED|SIGNATURE_FAILURE)$/
const INVALID_CERTIFICATE =
  /^(?:CERT_|CRL_|UNABLE_TO_|ERROR_IN_C|INVALID_(?:CA|PURPOSE)$|PATH_LENGTH_EXCEEDED|UNSPECIFIED$)/

function handshakeAdvice(failure: Failure): TlsAdvice | undefined {
  const { code, message, settings } = failure
  const disable = `to connect without encryption, set ${settings.disabled}`
  if (message.includes('does not support SSL')) {
    return { cause: 'TLS is off on the server.', fix: `Turn it on there or, ${disable}.` }
  }
  if (/^ERR_SSL_.*ALERT_.*(?:CERTIFICATE|UNKNOWN_CA|DECRYPT_ERROR)/.test(code)) {
    return clientAdvice(failure)
  }
  if (code.startsWith('ERR_OSSL_')) {
    return {
      cause: 'The TLS client certificate or its key cannot be loaded.',
      fix: `Set ${settings.client}. Both must be PEM and belong together. An encrypted key needs the option ssl.passphrase of a pool.`,
    }
  }
  if (/alert protocol version|unsupported protocol|alert handshake failure/.test(message)) {
    return {
      cause:
        'Client and server share no TLS version or cipher, or a client certificate is missing.',
      fix: `Allow TLS 1.2 and 1.3 on both sides. If the server requires a certificate, set ${settings.client}.`,
    }
  }
  const isHandshake =
    /^(?:ERR_SSL_|ERR_TLS_|EPROTO$)/.test(code) ||
    /before secure TLS connection|establishing an SSL connection/.test(message)
  if (!isHandshake) return undefined
  return {
    cause: 'The TLS handshake did not complete.',
    fix: `Check that PostgreSQL runs at this host and port; sslnegotiation=direct needs version 17. If TLS is off there, turn it on or, ${disable}.`,
  }
}
