// JAAS files and what Lockstep makes of them. The identities test gives them to ZooKeeper too.

export const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
export const server = (options: string): string => `Server {\n  ${MODULE}\n  ${options}\n};\n`;
/** Java properties of the server. */
export const PROPERTIES: Readonly<Record<string, string>> = { 'ada.key': 'hush', empty: '' };

const PLAIN = server('user_ada="hush";');
const ADA = { ada: 'hush' };
const BOTH = { ...ADA, bob: 'b' };
const property = (name: string): string => `\${${name}}`;

/** The users, or what the refusal says. */
export type JaasRow = readonly [
  name: string,
  content: string | Buffer,
  result: Readonly<Record<string, string>> | RegExp,
];

export const JAAS_FILES: readonly JaasRow[] = [
  ['a plain file', PLAIN, ADA],
  ['one line', `Server{${MODULE} user_ada="hush";};`, ADA],
  ['a user in a trailing // comment', server('user_ada="hush"; // user_eve="e"'), ADA],
  ['a user after one slash', server('user_ada="hush" / user_eve="e"\n;'), ADA],
  ['a user in a block comment', server('/* user_eve="e"\n */ user_ada="hush";'), ADA],
  ['a section in a comment', `/* ${server('user_eve="e";')} */${PLAIN}`, ADA],
  ['a block comment that never ends', `${PLAIN}/* user_eve="e"`, ADA],
  ['/*/ does not end a comment', server('/*/ user_eve="e" */ user_ada="hush";'), ADA],
  ['a user in a line that begins with #', server('# user_eve="e"\n user_ada="hush";'), ADA],
  ['a user after a trailing #', server('user_ada="hush" # user_eve="e"\n;'), /line 3/],
  ['a user in a password', server('user_ada="user_eve=\\"e\\"";'), { ada: 'user_eve="e"' }],
  ['a user at the end of a name', server('old-user_eve="e" user_ada="hush";'), ADA],
  ['an unquoted password', server('user_ada=hush user_bob = b;'), BOTH],
  ['an unquoted password with signs', server('user_ada=h$_*-.1é;'), { ada: 'h$_*-.1é' }],
  ['an unquoted password with a slash', server('user_ada=hush/up\n;'), ADA],
  ['an unquoted password with a digit first', server('user_ada=1hush;'), /line 3.*double quotes/],
  ['an unquoted password with a !', server('user_ada=hush!;'), /line 3.*double quotes/],
  ['an unquoted password with a space', server('user_ada=hush hush;'), /line 3.*double quotes/],
  ['single quotes', server("user_ada='hush';"), /line 3.*double quotes/],
  ['typographic quotes', server('user_ada=“hush”;'), { ada: '“hush”' }],
  ['no closing quote', server('user_ada="hush\n user_bob="b";'), BOTH],
  ['escapes', server(String.raw`user_ada="a\"b\\c\td\q\u0041";`), { ada: 'a"b\\c\tdqu0041' }],
  ['octal escapes', server(String.raw`user_ada="\101\477\08";`), { ada: "A'7\x008" }],
  ['an escaped line end', server('user_ada="a\\\nb";'), { ada: 'a\nb' }],
  ['/* in a password', server('user_ada="a/*" user_bob="*/b";'), { ada: 'a/*', bob: '*/b' }],
  ['// and }; in a password', server('user_ada="//};" user_bob="b";'), { ...BOTH, ada: '//};' }],
  ['an empty password', server('user_ada="";'), { ada: '' }],
  ['a quoted name', server('"user_ada@example.org"="hush";'), { 'ada@example.org': 'hush' }],
  ['an unquoted name with @', server('user_ada@example.org="hush";'), /line 3.*double quotes/],
  ['a name with a dot and a dash', server('user_a.d-a="hush";'), { 'a.d-a': 'hush' }],
  ['one user twice', server('user_ada="old" user_ada="hush";'), ADA],
  ['a prefix in capitals', server('USER_eve="e" user_ada="hush";'), ADA],
  ['no user', server('username="ada" password="hush";'), {}],
  ['a property', server(`user_ada="${property('ada.key')}${property('/')}";`), { ada: 'hush/' }],
  ['an unknown property', server(`user_ada="${property('hush')}";`), /line 3.*Java property/],
  ['an empty property', server(`user_ada="${property('empty')}";`), /line 3.*empty/],
  ['a property that is not closed', server('user_ada="${hush";'), { ada: '${hush' }],
  ['double braces', server(`user_ada="${property('{a}')}b";`), { ada: `${property('{a}')}b` }],
  [
    'an unknown property in another section',
    `${PLAIN}Client { ${MODULE} password="${property('hush')}"; };`,
    ADA,
  ],
  ['several modules', server(`user_ada="hush"; ${MODULE} user_bob="b";`), BOTH],
  ['a flag in capitals', PLAIN.replace('required', 'OPTIONAL'), ADA],
  ['no flag', PLAIN.replace('required', ''), /line 3.*'required'/],
  ['other sections', `QuorumServer { ${MODULE} user_eve="e"; };\n${PLAIN}Client { };`, ADA],
  ['a quoted section name', PLAIN.replace('Server', '"Server"'), ADA],
  ['a section in lower case', PLAIN.replace('Server', 'server'), /no section named exactly Server/],
  ['an empty section', 'Server { };', /no section named exactly Server/],
  ['one section twice', PLAIN + PLAIN, /line 5.*same name/],
  ['no semicolon after the options', server('user_ada="hush"'), /line 4.*';'/],
  ['a semicolon after each user', server('user_ada="hush"; user_bob="b";'), /line 3/],
  ['commas between users', server('user_ada="hush", user_bob="b";'), /line 3/],
  ['no semicolon after the section', PLAIN.slice(0, -2), /line 4.*ends too early/],
  [
    'Kerberos',
    'Server {\n com.sun.security.auth.module.Krb5LoginModule required principal="hush";\n};',
    /line 2.*Kerberos/,
  ],
  ['CRLF', server('user_ada="hush" // a\n;').replaceAll('\n', '\r\n'), ADA],
  ['CR', server('user_ada="hush" // a\n;').replaceAll('\n', '\r'), ADA],
  ['UTF-8', server('user_zoë="pä€😀";'), { zoë: 'pä€😀' }],
  ['UTF-8 with a byte order mark', `\ufeff${PLAIN}`, ADA],
  ['UTF-16', Buffer.from(`\ufeff${PLAIN}`, 'utf16le'), ADA],
  ['Latin-1', Buffer.from(server('user_ada="pä";'), 'latin1'), /line 3.*save the file as UTF-8/],
  ['a comment in Latin-1', Buffer.from(`// für Ada\n${PLAIN}`, 'latin1'), ADA],
  ['a no-break space before a user', server('\u00a0user_eve="e" user_ada="hush";'), ADA],
];
