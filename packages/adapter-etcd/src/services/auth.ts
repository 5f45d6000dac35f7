import type { BinaryWriter, ByteString } from '@lockstep/model';
import { Permission_Type, type Permission as PermissionMessage } from '../gen/auth.ts';
import type * as rpc from '../gen/rpc.ts';
import type { Asker } from '../local/auth/passwords.ts';
import type { Holder } from '../local/auth/tokens.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import type { AuthChanged } from '../procedures/auth-change.ts';
import { writeGrant } from '../procedures/auth-roles.ts';
import { writeCredentials } from '../procedures/auth-users.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import { roleOf, rolesOf, userOf, usersOf } from '../state/auth/keyspaces.ts';
import { nameOf, type Permission, ROOT, textOf } from '../state/auth/records.ts';
import { type Call, type Done, rpcError } from '../wire/call.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { isEmptyRange, keyRange } from '../wire/key-range.ts';
import { keyBytes } from './replies.ts';

/** About the size of the command that stores a token. */
const LOGIN_BYTES = 64;

interface Changed {
  readonly header: rpc.ResponseHeader | undefined;
}

/** The Auth service. Changes are authorized at apply, and reads after a read index. */
export class AuthService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  enable(_request: unknown, call: Call, done: Done<Changed>): void {
    this.#change(ProcedureId.AuthEnable, call, done);
  }

  disable(_request: unknown, call: Call, done: Done<Changed>): void {
    this.#change(ProcedureId.AuthDisable, call, done);
  }

  /** Needs no authentication, since Authenticate also reveals whether it is enabled. */
  status(_request: unknown, call: Call, done: Done<rpc.AuthStatusResponse>): void {
    const server = this.#server;
    server.read(call, done, () => {
      const { enabled, revision: authRevision } = server.identity;
      done(undefined, { header: server.header(), enabled, authRevision });
    });
  }

  authenticate(
    request: rpc.AuthenticateRequest,
    call: Call,
    done: Done<rpc.AuthenticateResponse>,
  ): void {
    this.#server.read(call, done, () => this.#logIn(request, call, done));
  }

  #logIn(request: rpc.AuthenticateRequest, call: Call, done: Done<rpc.AuthenticateResponse>): void {
    const { identity, passwords, replica } = this.#server;
    const name = nameOf(request.name);
    const user = identity.enabled ? userOf(replica.state, name) : undefined;
    // An etcd user keeps its name, and even a password that looks like a secret.
    const isTenant = user
      ? identity.gate.principalOf(request.password, request.name) !== undefined
      : identity.gate.claims(request.password, request.name);
    if (isTenant) {
      this.#logInTenant(request, call, done);
      return;
    }
    if (!identity.enabled) {
      // Clients take AUTH_NOT_ENABLED to mean that they need no token.
      const needsToken = identity.principalOf(call) === 'USER_EMPTY';
      done(rpcError(needsToken ? 'AUTH_FAILED' : 'AUTH_NOT_ENABLED'));
      return;
    }
    if (user?.password === undefined) {
      done(rpcError(user === undefined ? 'AUTH_FAILED' : 'NO_PASSWORD_USER'));
      return;
    }
    const { principal } = user;
    const compared: Done<boolean> = (error, matches) => {
      if (error !== undefined) done(error);
      else if (matches) this.#issue({ name, principal }, call, done);
      else done(rpcError('AUTH_FAILED'));
    };
    passwords.matches(request.password, user.password, compared, this.#asker(call));
  }

  /** The token is the secret itself, so it needs no state and works at every member. */
  #logInTenant(
    { name, password }: rpc.AuthenticateRequest,
    call: Call,
    done: Done<rpc.AuthenticateResponse>,
  ): void {
    const { identity } = this.#server;
    identity.logIn(call, password, name, (principal) => {
      if (principal === undefined) done(rpcError('AUTH_FAILED'));
      else if (!identity.enter(call, principal)) done(rpcError('TOO_MANY_REQUESTS'));
      else done(undefined, { header: this.#server.header(), token: password });
    });
  }

  #asker(call: Call): Asker {
    return { client: this.#server.connectionOf(call).client, isCancelled: () => call.cancelled };
  }

  #issue(holder: Holder, call: Call, done: Done<rpc.AuthenticateResponse>): void {
    const server = this.#server;
    const issued: Done<string> = (error, token) => {
      if (error !== undefined) done(error);
      else {
        server.identity.enter(call, holder.principal);
        done(undefined, { header: server.header(), token: token! });
      }
    };
    const isQueued = server.connectionOf(call).write({
      kind: 'etcd login',
      bytes: LOGIN_BYTES,
      start: (flow) => server.identity.tokens.issue(holder, issued, flow),
    });
    if (!isQueued) done(rpcError('TOO_MANY_REQUESTS'));
  }

  userAdd(request: rpc.AuthUserAddRequest, call: Call, done: Done<Changed>): void {
    const name = nameOf(request.name);
    if (name === '') {
      done(rpcError('USER_EMPTY'));
      return;
    }
    const add = (password: ByteString | undefined): void =>
      this.#change(ProcedureId.UserAdd, call, done, (writer) =>
        writeCredentials(writer, { name, password }),
      );
    if (request.options?.noPassword === true) add(undefined);
    else this.#hash(request.password, call, done, add);
  }

  userChangePassword(
    request: rpc.AuthUserChangePasswordRequest,
    call: Call,
    done: Done<Changed>,
  ): void {
    const name = nameOf(request.name);
    this.#hash(request.password, call, done, (password) =>
      this.#change(ProcedureId.UserChangePassword, call, done, (writer) =>
        writeCredentials(writer, { name, password }),
      ),
    );
  }

  /** A hash supplied by the client is ignored, since it could be anything. */
  #hash(
    password: string,
    call: Call,
    failed: Done<never>,
    hashed: (hash: ByteString) => void,
  ): void {
    const done: Done<string> = (error, hash) => (error ? failed(error) : hashed(hash!));
    this.#server.passwords.hash(password, done, this.#asker(call));
  }

  userDelete(request: rpc.AuthUserDeleteRequest, call: Call, done: Done<Changed>): void {
    this.#changeNamed(ProcedureId.UserDelete, [request.name], call, done);
  }

  userGrantRole(request: rpc.AuthUserGrantRoleRequest, call: Call, done: Done<Changed>): void {
    this.#changeNamed(ProcedureId.UserGrantRole, [request.user, request.role], call, done);
  }

  userRevokeRole(request: rpc.AuthUserRevokeRoleRequest, call: Call, done: Done<Changed>): void {
    this.#changeNamed(ProcedureId.UserRevokeRole, [request.name, request.role], call, done);
  }

  /** A user may read its own record. */
  userGet(request: rpc.AuthUserGetRequest, call: Call, done: Done<rpc.AuthUserGetResponse>): void {
    const { identity, replica } = this.#server;
    this.#read(call, done, () => {
      const user = userOf(replica.state, nameOf(request.name));
      const self = user !== undefined && user === identity.userOf(call);
      const error = self ? undefined : identity.accessOf(call).root();
      if (error !== undefined) return error;
      if (user === undefined) return 'USER_NOT_FOUND';
      return { header: this.#server.header(), roles: user.roles.map(textOf) };
    });
  }

  userList(_request: unknown, call: Call, done: Done<rpc.AuthUserListResponse>): void {
    const { identity, replica } = this.#server;
    this.#read(call, done, () => {
      const error = identity.accessOf(call).root();
      const users = usersOf(replica.state).map(([name]) => textOf(name));
      return error ?? { header: this.#server.header(), users };
    });
  }

  roleAdd(request: rpc.AuthRoleAddRequest, call: Call, done: Done<Changed>): void {
    if (request.name === '') done(rpcError('ROLE_EMPTY'));
    else this.#changeNamed(ProcedureId.RoleAdd, [request.name], call, done);
  }

  roleDelete(request: rpc.AuthRoleDeleteRequest, call: Call, done: Done<Changed>): void {
    this.#changeNamed(ProcedureId.RoleDelete, [request.role], call, done);
  }

  roleGrantPermission(
    request: rpc.AuthRoleGrantPermissionRequest,
    call: Call,
    done: Done<Changed>,
  ): void {
    const permission = permissionOf(request.perm);
    if (typeof permission === 'string') {
      done(rpcError(permission));
      return;
    }
    const grant = { role: nameOf(request.name), permission };
    const write = (writer: BinaryWriter): void => writeGrant(writer, grant);
    this.#change(ProcedureId.RoleGrantPermission, call, done, write);
  }

  roleRevokePermission(
    request: rpc.AuthRoleRevokePermissionRequest,
    call: Call,
    done: Done<Changed>,
  ): void {
    const key = request.key.toString('latin1');
    const rangeEnd = request.rangeEnd.toString('latin1');
    const grant = { role: nameOf(request.role), permission: { type: 0, key, rangeEnd } };
    const write = (writer: BinaryWriter): void => writeGrant(writer, grant);
    this.#change(ProcedureId.RoleRevokePermission, call, done, write);
  }

  /** A user may read its own roles. */
  roleGet(request: rpc.AuthRoleGetRequest, call: Call, done: Done<rpc.AuthRoleGetResponse>): void {
    const { identity, replica } = this.#server;
    const name = nameOf(request.role);
    this.#read(call, done, () => {
      const own = identity.userOf(call)?.roles.includes(name) === true;
      const error = own ? undefined : identity.accessOf(call).root();
      if (error !== undefined) return error;
      const role = roleOf(replica.state, name);
      if (role === undefined) return 'ROLE_NOT_FOUND';
      const permissions = name === ROOT ? [EVERYTHING] : role.permissions;
      return { header: this.#server.header(), perm: permissions.map(permissionMessage) };
    });
  }

  roleList(_request: unknown, call: Call, done: Done<rpc.AuthRoleListResponse>): void {
    const { identity, replica } = this.#server;
    this.#read(call, done, () => {
      const error = identity.accessOf(call).root();
      const roles = rolesOf(replica.state).map(([name]) => textOf(name));
      return error ?? { header: this.#server.header(), roles };
    });
  }

  /** A linearizable read. */
  #read<S>(call: Call, done: Done<S>, answer: () => S | EtcdErrorName): void {
    this.#server.read(call, done, () => {
      const response = answer();
      if (typeof response === 'string') done(rpcError(response as EtcdErrorName));
      else done(undefined, response as S);
    });
  }

  #changeNamed(procedure: number, names: string[], call: Call, done: Done<Changed>): void {
    this.#change(procedure, call, done, (writer) => {
      for (const name of names) writer.byteString(nameOf(name));
    });
  }

  #change(
    procedure: number,
    call: Call,
    done: Done<Changed>,
    write?: (writer: BinaryWriter) => void,
  ): void {
    const server = this.#server;
    const writer = server.command(procedure, call);
    write?.(writer);
    const reply = new CommandReply<AuthChanged, Changed>(done, () =>
      done(undefined, { header: server.header() }),
    );
    server.submit(writer, reply, done);
  }
}

/** The permission that RoleGet reports for the role root. */
const EVERYTHING: Permission = { type: Permission_Type.READWRITE, key: '', rangeEnd: '\0' };

function permissionOf(message: PermissionMessage | undefined): Permission | EtcdErrorName {
  if (message === undefined) return 'PERMISSION_NOT_GIVEN';
  const type: number = message.permType;
  const key = message.key.toString('latin1');
  const rangeEnd = message.rangeEnd.toString('latin1');
  const valid = key !== '' && !isEmptyRange(keyRange(key, rangeEnd));
  return valid && type >= 0 && type <= 2 ? { type, key, rangeEnd } : 'INVALID_AUTH_MANAGEMENT';
}

function permissionMessage({ type, key, rangeEnd }: Permission): PermissionMessage {
  return { permType: type as Permission_Type, key: keyBytes(key), rangeEnd: keyBytes(rangeEnd) };
}
