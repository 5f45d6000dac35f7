// Commands of messages that the test does not provoke, with values filled in. They run in order.
import type { Terminal } from './terminal.ts';

/** Offsets in the terminal's ports. The cluster from `init` has 0 to 5. */
export const PLAIN = { peer: 6, etcd: 7, zookeeper: 8, redis: 9, consul: 10, admin: 11 };
export const OLD_REDIS = 12;
export const SPARE = 13;
export const ADMIN = 'lockstep-cluster/admin/run';

/** Without `run`, `lockstep` reaches a member that has neither TLS nor tenants. */
export const TYPED = ({ at, port }: Terminal): string[] => [
  'lockstep serve --help',
  'lockstep option',
  'lockstep option quota-backend-bytes 4000000000',
  'lockstep upgrade finalize',
  `lockstep member list --admin ${at(PLAIN.admin)}`,
  `lockstep member update p1 --peer ${at(PLAIN.peer)}`,
  `lockstep import redis ${at(OLD_REDIS)} --forward`,
  `lockstep import redis ${at(OLD_REDIS)} --cut-over --dry-run`,
  `lockstep import redis ${at(OLD_REDIS)} --stop-forwarding --force`,
  `lockstep import redis ${at(OLD_REDIS)}`,
  `${ADMIN} lockstep import zookeeper ${at(PLAIN.zookeeper)} --replace`,
  'lockstep bridge add jobs/report',
  'lockstep bridge allow jobs/report --cross-authentication',
  'lockstep bridge allow jobs/report --literal',
  'lockstep bridge list',
  `redis-cli -p ${port(PLAIN.redis)} SET jobs/report me NX PX 5000 FENCE`,
  `redis-cli -p ${port(PLAIN.redis)} SET order:7 me NX PX 30000 FENCE`,
  `redis-cli -p ${port(PLAIN.redis)} LOCK INFO order:7`,
  'lockstep console',
  `${ADMIN} lockstep console`,
  'lockstep history',
  'lockstep jobs',
  'lockstep groups',
  'lockstep track secrets/',
  'lockstep put secrets/a leaked',
  'lockstep erase secrets/ --yes',
  'lockstep get --protocol zookeeper --prefix /zookeeper/',
  `zkCli.sh -server ${at(PLAIN.zookeeper)} create -e -s /lock- me`,
  `consul lock -http-addr ${at(PLAIN.consul)} backup echo holding backup`,
  `${ADMIN} etcdctl put greeting hello`,
  `${ADMIN} etcdctl get greeting -w fields`,
  `${ADMIN} etcdctl lock deploy -- sh -c true`,
  `${ADMIN} etcdctl lock jobs/report echo now etcd holds it`,
  `${ADMIN} etcdctl snapshot save backup.db`,
  'lockstep snapshot save backup.snap',
  `etcdctl --endpoints ${at(PLAIN.etcd)} --debug=false endpoint health`,
  `${ADMIN} lockstep tenant list`,
  `${ADMIN} lockstep tenant add sales --prefix redis=sales-channel`,
  `${ADMIN} lockstep tenant set sales --remove-prefix redis=sales-channel --add-prefix redis=sales-channel:`,
  `${ADMIN} lockstep tenant set sales --quota 2MiB`,
  `${ADMIN} lockstep tenant set sales --max-leases 20000`,
  'lockstep backup keygen backup-key',
  'lockstep backup status',
  'lockstep option backup-expected false',
  'lockstep backup verify archive',
  'lockstep backup verify archive --decrypt-with backup-key',
  'lockstep fence sql mysql --remove',
  'lockstep fence sql postgresql',
  'lockstep init renew',
  'lockstep init member n2=127.0.0.1',
  `curl -i ${at(PLAIN.admin)}/livez`,
  'openssl rand -hex 32',
  `openssl s_client -connect ${at(5)} -showcerts </dev/null`,
  'openssl x509 -noout -subject -dates -in lockstep-cluster/n1/member.pem',
  'openssl x509 -noout -text -in lockstep-cluster/n1/member.pem',
  'openssl pkey -in lockstep-cluster/n1/member-key.pem',
  'openssl pkcs12 -export -in lockstep-cluster/admin/keystore.pem -passout pass: -out admin.p12',
  `touch revoked; printf '[ca]\\ndatabase=revoked\\n' >ca.cnf; openssl ca -config ca.cnf -name ca -gencrl -md sha256 -crldays 1 -cert lockstep-cluster/ca/client-ca.pem -keyfile lockstep-cluster/ca/client-ca-key.pem -out ca.crl`,
  'openssl crl -noout -issuer -nextupdate -inform PEM -in ca.crl',
  `chown -R ${process.getuid!()} lockstep-cluster/n2`,
  `redis-cli -p ${port(PLAIN.redis)} LOCK FORCE jobs/report`,
  'lockstep bridge remove jobs/report',
];

/** The beginnings of the commands that are not run, and why. */
export const NOT_RUN: Readonly<Record<string, string>> = {
  'lockstep demo': 'It listens on the default ports.',
  'lockstep serve --cert-file': '`lockstep certs` prints it with the default ports.',
  'redis-cli -h VALUE -p 6380': 'The same.',
  'lockstep snapshot restore VALUE --zoo-cfg': "It needs a real ZooKeeper's data directory.",
  'lockstep recover --data-dir VALUE --skip-failed':
    'It needs a build with a bug. system/failed-apply runs it as printed.',
  'lockstep del --protocol VALUE --if-revision':
    "It needs the key's revision. The tests of plain keys run it as printed.",
  'etcdctl make-mirror': 'The message names it without arguments, and it never ends.',
  'etcdctl downgrade enable': 'No advice: it says where the value of an option comes from.',
  'lockstep schedule': "No advice: it begins that command's own messages.",
  'lockstep crontab': 'The same.',
  'consul lock -n': 'No advice: it names a client that a bridge refuses.',
};
