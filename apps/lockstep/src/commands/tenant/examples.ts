import { shellWord } from '../../client/output.ts';
import { parseAddress } from '../../settings/option-value.ts';

const SECRET = '$LOCKSTEP_SECRET';

/** One command for each port that a member publishes. `addresses` is by the names of the ports. */
export function connectionExamples(
  tenant: string,
  addresses: Readonly<Record<string, string>>,
): string[] {
  const { etcd, consul, admin } = addresses;
  const zookeeper = addresses.zookeeper ?? addresses['zookeeper-tls'];
  const redis = parseAddress(addresses.redis ?? addresses['redis-tls'] ?? '');
  const redisTls = addresses.redis === undefined ? '--tls ' : '';
  const examples: Readonly<Record<string, string | undefined>> = {
    etcd:
      etcd && `etcdctl --endpoints ${shellWord(etcd)} --user ${tenant}:${SECRET} put ${tenant}/a 1`,
    ZooKeeper:
      zookeeper &&
      `printf 'addauth digest ${tenant}:%s\\ncreate /a 1\\n' ${SECRET} | ` +
        `zkCli.sh -server ${shellWord(`${zookeeper}/${tenant}`)}`,
    Redis:
      redis &&
      `REDISCLI_AUTH=${SECRET} redis-cli ${redisTls}-h ${shellWord(redis.host)} -p ${redis.port} ` +
        `SET ${tenant}:a 1`,
    Consul:
      consul &&
      `CONSUL_HTTP_TOKEN=${SECRET} consul kv put -http-addr ${shellWord(consul)} ${tenant}/a 1`,
    Lockstep: admin && `lockstep locks --admin ${shellWord(admin)}`,
  };
  return Object.entries(examples).flatMap(([protocol, command]) =>
    command ? `  ${`${protocol}:`.padEnd(11)}${command}` : [],
  );
}
