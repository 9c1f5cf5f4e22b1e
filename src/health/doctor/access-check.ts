import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { expectedCatalogue } from '../../database/verify/catalogue.ts'
import { ownersProblem } from '../../database/verify/owners.ts'
import type { CheckContext, CheckResult } from './check.ts'

// Jobs run in both cases, and either may be intended.
const WARNING = { code: 'schema-differs', level: 'warning', since: null } as const

export async function checkOwners({ session, executor }: CheckContext): Promise<CheckResult> {
  const problem = await ownersProblem(session, executor.namespace)
  if (problem === undefined) return {}
  const subject = executor.namespace.schema
  return { findings: [{ ...WARNING, subject, message: `${problem.what}.`, cure: problem.command }] }
}

// A view reads its tables as its owner. That matters for a role that may not read all of their rows itself.
export const bypassingViews: Statement<
  { schema: string; names: string },
  { view: string; roles: string }
> = statement(
  'bypassing_views',
  `
select format('%I.%I', n.nspname, v.relname) as view, string_agg(distinct coalesce(r.rolname::text, 'public'), ', ') as roles
from json_array_elements_text($names::text::json) name
join pg_namespace n on n.nspname = $schema::text
join pg_class v on v.relnamespace = n.oid and v.relname = name::name
join lateral (
  with recursive used (oid) as (
    select v.oid
    union
    select d.refobjid from used join pg_class c using (oid) join pg_rewrite w on w.ev_class = c.oid
    join pg_depend d on d.classid = 'pg_rewrite'::regclass and d.objid = w.oid and d.refclassid = 'pg_class'::regclass
    where (select option_value::boolean from pg_options_to_table(c.reloptions) where option_name = 'security_invoker') is not true
  )
  select * from used join pg_class using (oid)
) t on t.relrowsecurity
join aclexplode(v.relacl) a on a.privilege_type = 'SELECT' and a.grantee <> v.relowner
left join pg_roles r on r.oid = a.grantee
where (r.oid is null or has_schema_privilege(r.oid, n.oid, 'usage') and not r.rolbypassrls and not pg_has_role(r.oid, t.relowner, 'usage'))
  and not exists (
    select from pg_policy p, unnest(p.polroles) role
    where p.polrelid = t.oid and p.polpermissive and p.polcmd in ('*', 'r') and pg_get_expr(p.polqual, p.polrelid) = 'true'
      and case role when 0 then true else pg_has_role(r.oid, role, 'usage') end
  )
group by 1 order by 1`,
)

export async function checkViews({ runner, executor }: CheckContext): Promise<CheckResult> {
  const { schema, prefix } = executor.namespace
  const views = expectedCatalogue().filter(({ what }) => what === 'view')
  const names = JSON.stringify(views.map(({ name }) => prefix + name))
  const rows = await runner.run(bypassingViews, { schema, names })
  const findings = rows.map(({ view, roles }) => ({
    ...WARNING,
    subject: view,
    message: `the view bypasses row-level security: it shows the rows that its owner may read to ${roles}.`,
    cure: `alter view ${view} set (security_invoker = true)`,
  }))
  return { findings }
}

// An HTTP API such as PostgREST switches to a role like `anon` for each request, so no login inherits its privileges.
// The roles of the application and of its readers log in, or have members that inherit.
export const exposedTables: Statement<
  { schema: string; names: string },
  { role: string; relations: string }
> = statement(
  'exposed_tables',
  `
select coalesce(quote_ident(r.rolname), 'public') as role,
  string_agg(format('%I.%I', n.nspname, c.relname), ', ' order by c.relname) as relations
from json_array_elements_text($names::text::json) name
join pg_namespace n on n.nspname = $schema::text
join pg_class c on c.relnamespace = n.oid and c.relname = name::name
join aclexplode(c.relacl) a on a.privilege_type = 'SELECT' and a.grantee <> c.relowner
left join pg_roles r on r.oid = a.grantee
where exists (
    select from pg_default_acl d, aclexplode(d.defaclacl) given
    where d.defaclrole = c.relowner and d.defaclnamespace in (0, n.oid) and d.defaclobjtype = 'r' and given.grantee = a.grantee
  )
  and has_schema_privilege(coalesce(r.rolname, 'public'), n.oid, 'usage')
  and (r.oid is null or not r.rolbypassrls and r.rolname <> current_user and not exists (
    select from pg_roles login
    where login.rolcanlogin and pg_has_role(login.oid, r.oid, 'usage') and not pg_has_role(login.oid, c.relowner, 'usage')
  ))
group by 1
having bool_or(c.relkind = 'r' and not c.relrowsecurity)
order by 1`,
)

export async function checkDefaultPrivileges({
  runner,
  executor,
}: CheckContext): Promise<CheckResult> {
  const { schema, prefix } = executor.namespace
  const relations = expectedCatalogue().filter(({ what }) => what === 'table' || what === 'view')
  const names = JSON.stringify(relations.map(({ name }) => prefix + name))
  const rows = await runner.run(exposedTables, { schema, names })
  const findings = rows.map(({ role, relations: list }) => ({
    ...WARNING,
    subject: `role ${role}`,
    message:
      "default privileges let it read Millrace's tables, with the inputs of jobs. An API that uses this role exposes them. Do not revoke them if your application uses Millrace as this role.",
    cure: `revoke all on ${list} from ${role}`,
  }))
  return { findings }
}
