/**
 * Users and passwords of the section `Server` of a JAAS file, as ZooKeeper's DigestLoginModule has
 * them: `user_bob="secret"`. Undefined when there is no such section.
 */
export function jaasUsers(text: string): ReadonlyMap<string, string> | undefined {
  const withoutComments = text.replace(/\/\*.*?\*\//gs, '').replace(/^\s*(\/\/|#).*$/gm, '');
  const [, section] = /(?:^|\s)Server\s*\{(.*?)\}\s*;/s.exec(withoutComments) ?? [];
  if (section === undefined) return undefined;
  const users = new Map<string, string>();
  for (const [, user = '', password = ''] of section.matchAll(
    /\buser_([^\s=]+)\s*=\s*"([^"]*)"/g,
  )) {
    users.set(user, password);
  }
  return users;
}
