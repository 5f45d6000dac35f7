import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from '../gen/health.ts';
import type { EtcdServer } from '../local/server.ts';
import { type Call, type Done, type Output, rpcError } from '../wire/call.ts';

/** The standard gRPC health service; etcd knows the empty service name only. */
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

  /** Unlike Check, an unknown name is an answer here, as the health protocol says. */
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
