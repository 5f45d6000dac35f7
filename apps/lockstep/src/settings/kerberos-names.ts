// Maps a Kerberos principal to its `sasl` id, as ZooKeeper does.
//
// The first rule that applies gives a short name. The principal's own host and realm are then
// appended again, unless zoo.cfg removes them. With `RULE:[2:$1](hbase)s/.*/db/` and only the host
// removed, `hbase/rs1@SHOP` becomes `db@SHOP`. The default rule applies only in the default realm.
//
// If no rule applies, or its result has a `/` or `@`, the id is the whole principal. The two
// removals do not happen then, so `hbase/rs1@OTHER` never gets the rights of `hbase`.
import { javaPattern, javaReplacement, UnsupportedPattern } from './java-pattern.ts';

/** `parts` are the realm, the name and the host if there is one: `$0`, `$1` and `$2`. */
type Rule = (parts: readonly string[], defaultRealm: string) => string | undefined;

export interface NameMapping {
  readonly rules: readonly Rule[];
  readonly removesHost: boolean;
  readonly removesRealm: boolean;
}

const FORMAT = /\[(?<count>\d+):(?<format>[^\]]*)\]/.source;
const FILTER = /\((?<filter>[^)]*)\)/.source;
const SUBSTITUTION = /s\/(?<from>[^/]*)\/(?<to>[^/]*)\/(?<all>g)?/.source;
const RULE = new RegExp(`^[ \\t-\\r]*(?:DEFAULT|RULE:${FORMAT}(?:${FILTER})?(?:${SUBSTITUTION})?)`);
/** Java and the GSSAPI library escape special characters differently, so no name may have one. */
const PRINCIPAL = /^([^/@]+)(?:\/([^/@]+))?@([^/@]+)$/;
const SPECIAL = /[\\\p{Cc}\u2028\u2029\ufffd]/u;

const defaultRule: Rule = ([realm, name], defaultRealm) =>
  realm === defaultRealm ? name : undefined;

/** Parses `security.auth_to_local`. Throws UnsupportedPattern. */
export function parseRules(text: string): Rule[] {
  const rules: Rule[] = [];
  for (let rest = text.trim(); rest !== '';) {
    const found = RULE.exec(rest);
    if (found === null) {
      throw new UnsupportedPattern(
        `a rule is DEFAULT or RULE:[N:FORMAT](PATTERN)s/FROM/TO/, which ${rest.trim()} is not`,
      );
    }
    rules.push(found.groups!.count === undefined ? defaultRule : ruleOf(found.groups!));
    rest = rest.slice(found[0].length);
  }
  return rules;
}

function ruleOf(fields: Readonly<Record<string, string | undefined>>): Rule {
  const { count, format = '', filter, from, to = '', all } = fields;
  for (const [parameter, index] of format.matchAll(/\$(\d*)/g)) {
    if (index !== '' && Number(index) <= Number(count)) continue;
    throw new UnsupportedPattern(`[${count}:${format}] has no component ${parameter}`);
  }
  const wanted = filter === undefined ? undefined : javaPattern(filter, 'whole');
  const replace =
    from === undefined ? undefined : javaReplacement(javaPattern(from, all ? 'all' : 'first'), to);
  return (parts) => {
    if (parts.length - 1 !== Number(count)) return undefined;
    const base = format.replace(/\$(\d+)/g, (_, index: string) => parts[Number(index)]!);
    if (wanted?.test(base) === false) return undefined;
    return replace?.(base) ?? base;
  };
}

/** `asked` is the authorization id that the client sent, or empty. */
export function mapPrincipal(
  principal: string,
  asked: string,
  defaultRealm: string,
  { rules, removesHost, removesRealm }: NameMapping,
): { user: string } | { failure: string } {
  const shown = JSON.stringify(principal);
  const [, name, host, realm] = PRINCIPAL.exec(principal) ?? [];
  if (name === undefined || realm === undefined || SPECIAL.test(principal)) {
    return { failure: `the principal ${shown} is neither NAME@REALM nor NAME/HOST@REALM` };
  }
  const parts = host === undefined ? [realm, name] : [realm, name, host];
  let short: string | undefined;
  for (const rule of rules) short ??= rule(parts, defaultRealm);
  if (short !== undefined && !/[/@]/.test(short)) {
    const hostPart = host === undefined || removesHost ? '' : `/${host}`;
    return { user: short + hostPart + (removesRealm ? '' : `@${realm}`) };
  }
  if (asked === '' || asked === principal) return { user: principal };
  // ZooKeeper would grant whatever id the client asks for, even that of a super user.
  return { failure: `no rule maps the principal ${shown}, and it asks to act as another user` };
}
