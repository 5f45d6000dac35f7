import type { ServerReflectionRequest, ServerReflectionResponse } from '../gen/reflection.ts';
import type { StreamCall } from '../wire/call.ts';
import { Descriptors } from '../wire/descriptors.ts';
import { StatusCode } from '../wire/errors.ts';
import type { Rpc } from '../wire/rpc.ts';

type Answer = Omit<ServerReflectionResponse, 'validHost' | 'originalRequest'>;

/** The standard gRPC reflection service, so that tools like grpcurl need no proto files. */
export class ReflectionService {
  readonly #rpcs: () => readonly Rpc<unknown, unknown>[];
  #descriptors: Descriptors | undefined;

  /** `rpcs` is called on the first reflection request. */
  constructor(rpcs: () => readonly Rpc<unknown, unknown>[]) {
    this.#rpcs = rpcs;
  }

  inform(call: StreamCall<ServerReflectionRequest, ServerReflectionResponse>): void {
    call.onRequest((request) => {
      call.send({ validHost: request.host, originalRequest: request, ...this.#answer(request) });
    });
    call.onHalfClose(() => call.end());
  }

  #answer(request: ServerReflectionRequest): Answer {
    this.#descriptors ??= new Descriptors(this.#rpcs());
    const { services } = this.#descriptors;
    const { fileByFilename: name, fileContainingSymbol: symbol } = request;
    if (request.listServices !== undefined) {
      return { listServicesResponse: { service: services.map((name) => ({ name })) } };
    }
    const wanted = name === undefined ? { ...(symbol !== undefined && { symbol }) } : { name };
    const files = this.#descriptors.files(wanted);
    if (files !== undefined) return { fileDescriptorResponse: { fileDescriptorProto: files } };
    // proto3 has no extensions.
    const errorMessage = `not found: ${name ?? symbol ?? 'an extension'}`;
    return { errorResponse: { errorCode: StatusCode.NotFound, errorMessage } };
  }
}
