// Settings of zoo.cfg, and the `sasl` ids that they give principals. The default realm is SHOP.TEST.
// test/interop/zookeeper/identities.test.ts checks the same ids against ZooKeeper.

export const PRINCIPALS = [
  'ada@SHOP.TEST',
  'super@SHOP.TEST',
  'hbase/rs1.shop@SHOP.TEST',
  'nn/a-b-c@SHOP.TEST',
  'ada@PARTNER.TEST',
  'hbase/rs1.shop@PARTNER.TEST',
] as const;

const HOST = 'kerberos.removeHostFromPrincipal=true';
const REALM = 'kerberos.removeRealmFromPrincipal=true';
const rules = (...all: string[]): string =>
  `security.auth_to_local=${all.join(' ').replaceAll('\\', '\\\\')}`;
const FOREIGN = 'ada@PARTNER.TEST hbase/rs1.shop@PARTNER.TEST';

/** The ids are in the order of PRINCIPALS. */
export const MAPPINGS: readonly { name: string; lines: string[]; ids: string }[] = [
  { name: 'the defaults', lines: ['superUser=ada'], ids: PRINCIPALS.join(' ') },
  {
    name: 'no host, and a switch in capitals',
    lines: [HOST, 'kerberos.removeRealmFromPrincipal=TRUE', 'superUser=hbase@SHOP.TEST'],
    ids: `ada@SHOP.TEST super@SHOP.TEST hbase@SHOP.TEST nn@SHOP.TEST ${FOREIGN}`,
  },
  { name: 'no realm', lines: [REALM], ids: `ada super hbase/rs1.shop nn/a-b-c ${FOREIGN}` },
  {
    name: 'neither host nor realm',
    lines: [HOST, REALM, 'superUser=ada', 'superUser.1=hbase/rs1.shop@PARTNER.TEST'],
    ids: `ada super hbase nn ${FOREIGN}`,
  },
  {
    name: "Hadoop's rules",
    lines: [
      ...[HOST, REALM],
      rules(
        'RULE:[2:$1@$0]([nd]n@SHOP.TEST)s/.*/hdfs/',
        String.raw`RULE:[1:$1@$0](.*@\QPARTNER.TEST\E$)s/@\QPARTNER.TEST\E$//`,
        'DEFAULT',
      ),
    ],
    ids: 'ada super hbase hdfs ada hbase/rs1.shop@PARTNER.TEST',
  },
  {
    name: 'rules without removals',
    lines: [rules('RULE:[2:$1](hbase)s/.*/db/RULE:[1:x$1](xad|xsuper)')],
    ids: 'ada@SHOP.TEST xsuper@SHOP.TEST db/rs1.shop@SHOP.TEST nn/a-b-c@SHOP.TEST ada@PARTNER.TEST db/rs1.shop@PARTNER.TEST',
  },
  {
    name: 'groups, escapes and empty matches',
    lines: [
      ...[HOST, REALM],
      rules(
        String.raw`RULE:[2:$2;$1](.*;nn)s/[\-;]/_/g`,
        String.raw`RULE:[2:$2;$1]s/^(\w+?)\d\.(x)?[^;]{2,};(.*)/$3\$$2$12/`,
        'RULE:[1:$1](ada)s/d*/-/g',
        'RULE:[1:$1]s/[p-s]/$0$0/',
      ),
    ],
    ids: '-a--a- ssuper hbase$rs2 a_b_c_nn -a--a- hbase$rs2',
  },
  {
    name: 'a rule whose result is no simple name',
    lines: [HOST, REALM, rules('RULE:[1:$1@$0]', 'DEFAULT')],
    ids: `ada@SHOP.TEST super@SHOP.TEST hbase nn ${FOREIGN}`,
  },
];
