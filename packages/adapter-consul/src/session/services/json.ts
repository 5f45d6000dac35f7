// Services and checks as Consul's endpoints show them.
import { isIP } from 'node:net';
import type { LiveRecord } from '@lockstep/state-machine';
import { plainId } from '../../state/machines.ts';
import type { Check, Service } from '../../state/services/records.ts';
import { textOf } from '../../wire/json.ts';
import { HEALTH_CHECK } from '../session-request.ts';

export const tagsOf = (service: Service): string[] => JSON.parse(textOf(service.tags));

const indexesOf = ({ createRevision, modRevision }: LiveRecord): object => ({
  CreateIndex: createRevision,
  ModifyIndex: modRevision,
});

const NO_PROXY = { Proxy: { MeshGateway: {}, Expose: {} }, Connect: {} };

export function agentService(service: Service): Record<string, unknown> {
  const { Meta, Port, TaggedAddresses, ...rest } = JSON.parse(textOf(service.details));
  const Address = textOf(service.address);
  const [version, own] = [isIP(Address), { Address, Port }];
  const implied = version > 0 && { [`lan_ipv${version}`]: own, [`wan_ipv${version}`]: own };
  const tagged = { ...implied, ...TaggedAddresses };
  return {
    ID: textOf(plainId(service.id)),
    Service: textOf(service.name),
    Tags: tagsOf(service),
    Meta,
    Port,
    Address,
    TaggedAddresses: Object.keys(tagged).length > 0 ? tagged : undefined,
    ...rest,
  };
}

function nodeOf({ node, host }: Service, Datacenter: string): object {
  const TaggedAddresses = { lan: host, wan: host };
  return { ID: '', Node: textOf(node), Address: host, Datacenter, TaggedAddresses };
}

export function catalogService(record: LiveRecord<Service>, datacenter: string): object {
  const { ID, Service, Tags, Address, TaggedAddresses, Weights, ...rest } = agentService(
    record.value,
  );
  const fields = { Kind: '', ID, Name: Service, Tags, Address, TaggedAddresses, Weights, ...rest };
  const named = Object.entries({ ...fields, ...NO_PROXY }).map(([name, value]) => [
    `Service${name}`,
    value,
  ]);
  const node = { ...nodeOf(record.value, datacenter), NodeMeta: {} };
  return { ...node, ...Object.fromEntries(named), ...indexesOf(record) };
}

export function healthCheck(record: LiveRecord<Check>, service?: Service): object {
  const { node, id, name, status, notes, output, serviceId, ttlMs } = record.value;
  return {
    Node: textOf(node),
    CheckID: textOf(plainId(id)),
    Name: textOf(name),
    Status: status,
    Notes: textOf(notes),
    Output: textOf(output),
    ServiceID: textOf(plainId(serviceId)),
    ServiceName: textOf(service?.name ?? ''),
    ServiceTags: service ? tagsOf(service) : [],
    Type: ttlMs > 0 ? 'ttl' : id === HEALTH_CHECK ? '' : 'maintenance',
    Definition: {},
    ...indexesOf(record),
  };
}

const AGENT_IS_ALIVE = {
  id: HEALTH_CHECK,
  name: 'Serf Health Status',
  status: 'passing',
  notes: '',
  output: 'Agent alive and reachable',
  serviceId: '',
  ttlMs: 0,
};

export function healthService(
  record: LiveRecord<Service>,
  checks: readonly LiveRecord<Check>[],
  datacenter: string,
): object {
  const { value: service, createRevision } = record;
  const { ID, Service, Tags, Address, TaggedAddresses, Meta, ...rest } = agentService(service);
  const value = { ...AGENT_IS_ALIVE, node: service.node };
  const agent = { value, createRevision, modRevision: createRevision } as LiveRecord<Check>;
  return {
    Node: { ...nodeOf(service, datacenter), Meta: {}, ...indexesOf(agent) },
    Service: {
      ID,
      Service,
      Tags,
      Address,
      TaggedAddresses,
      Meta: Object.keys(Meta!).length > 0 ? Meta : null,
      ...rest,
      ...NO_PROXY,
      ...indexesOf(record),
    },
    Checks: [healthCheck(agent), ...checks.map((check) => healthCheck(check, service))],
  };
}
