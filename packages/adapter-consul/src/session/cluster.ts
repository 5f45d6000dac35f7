// Status endpoints. A member acts as both a Consul server and its own agent.
import { type Call, jsonReply } from '../wire/call.ts';
import { type Context, hostOf, originOf } from './context.ts';

/** The version whose behaviour this port follows. */
const VERSION = '1.7.3';
const MEMBER_ALIVE = 1;

const send = (call: Call, value: unknown): void => call.reply(jsonReply(JSON.stringify(value)));

/** Empty without a leader. */
export function getLeader({ replica }: Context, call: Call): void {
  const { leader } = replica.status();
  const member = replica.state.members().find(({ id }) => id === leader);
  send(call, (replica.inContact && member?.peerAddress) || '');
}

export function getPeers({ replica }: Context, call: Call): void {
  const voters = replica.state.members().filter(({ learner }) => !learner);
  const addresses = voters.map(({ peerAddress }) => peerAddress);
  send(call, addresses);
}

export function getDatacenters({ datacenter }: Context, call: Call): void {
  send(call, [datacenter]);
}

export function getSelf(context: Context, call: Call): void {
  context.shared.saw(hostOf(call), 'asksNodeName');
  const { replica, datacenter } = context;
  const self = replica.state.members().find(({ id }) => id === replica.member);
  const [, host = '', port = 0] = /^\[?(.*?)\]?:(\d+)$/.exec(self?.peerAddress ?? '') ?? [];
  const { node: name, host: client } = originOf(context, call);
  // Vault announces this address as its own.
  const Addr = name === self?.name ? host : client;
  send(call, {
    Config: {
      Datacenter: datacenter,
      NodeName: name,
      Server: true,
      Version: VERSION,
      SessionTTLMin: context.sessionTtlMinMs * 1e6,
    },
    Member: { Name: name, Addr, Port: Number(port), Status: MEMBER_ALIVE },
    Stats: {
      consul: { leader: String(replica.status().leader === replica.member), server: 'true' },
    },
    Meta: { 'lockstep-version': self?.version ?? '' },
  });
}
