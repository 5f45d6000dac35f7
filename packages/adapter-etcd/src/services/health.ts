import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from '../gen/health.ts';
import type { EtcdServer } from '../local/server.ts';
import { type Call, type Done, type Output, rpcError } from '../wire/call.ts';

/** The standard gRPC health service. Like etcd, it knows only the empty service name. */
export class HealthService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  get #status(): ServingStatus {
    return this.#server.replica.serving ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
  }

  check(request: HealthCheckRequest, _call: Call, done: Done<HealthCheckResponse>): void {
    if (request.service !== '') {
      done(rpcError('UNKNOWN_SERVICE'));
      return;
    }
    done(undefined, { status: this.#status });
  }

  /** Unlike Check, Watch reports an unknown service as a status, as the protocol requires. */
  watch(request: HealthCheckRequest, call: Output<HealthCheckResponse>): void {
    if (request.service !== '') {
      call.send({ status: ServingStatus.SERVICE_UNKNOWN });
      return;
    }
    let last: ServingStatus = this.#status;
    call.send({ status: last });
    const stop = this.#server.hub.onChanged(() => {
      if (this.#status === last) return;
      last = this.#status;
      call.send({ status: last });
    });
    call.onCancelled(stop);
  }
}
