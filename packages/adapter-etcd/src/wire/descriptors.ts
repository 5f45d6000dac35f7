import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import {
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  MethodDescriptorProtoSchema,
  ServiceDescriptorProtoSchema,
} from '@bufbuild/protobuf/wkt';
import { DESCRIPTORS } from '../gen/descriptors.ts';
import * as health from '../gen/health.ts';
import * as reflection from '../gen/reflection.ts';
import * as rpc from '../gen/rpc.ts';
import * as v3election from '../gen/v3election.ts';
import * as v3lock from '../gen/v3lock.ts';
import type { Rpc } from './rpc.ts';

const PACKAGES: Readonly<Record<string, object>> = {
  etcdserverpb: rpc,
  v3lockpb: v3lock,
  v3electionpb: v3election,
  'grpc.health.v1': health,
  'grpc.reflection.v1': reflection,
};

/** The v1alpha reflection service differs only in its package name. */
const OLDER = { from: 'grpc.reflection.v1', to: 'grpc.reflection.v1alpha' } as const;

/** The API's file descriptors, for gRPC reflection. */
export class Descriptors {
  /** Full names. */
  readonly services: readonly string[];
  readonly #files = new Map<string, FileDescriptorProto>();
  /** Encoded on first use, since it takes as long as a hundred small requests. */
  readonly #bytes = new Map<FileDescriptorProto, Buffer>();
  /** File of each service, method, message and enum. */
  readonly #bySymbol = new Map<string, FileDescriptorProto>();

  constructor(rpcs: readonly Rpc<unknown, unknown>[]) {
    const set = fromBinary(FileDescriptorSetSchema, Buffer.from(DESCRIPTORS, 'base64'));
    const files = set.file.flatMap((file) =>
      file.package === OLDER.from ? [file, olderGeneration(file)] : [file],
    );
    addServices(files, rpcs);
    for (const file of files) {
      this.#files.set(file.name, file);
      const define = (name: string): void =>
        void this.#bySymbol.set(`${file.package}.${name}`, file);
      for (const { name, method } of file.service) {
        define(name);
        for (const one of method) define(`${name}.${one.name}`);
      }
      for (const { name, nestedType, enumType } of file.messageType) {
        define(name);
        for (const inner of [...nestedType, ...enumType]) define(`${name}.${inner.name}`);
      }
      for (const { name } of file.enumType) define(name);
    }
    this.services = files.flatMap((file) =>
      file.service.map(({ name }) => `${file.package}.${name}`),
    );
  }

  /**
   * The file with that name, or the one that defines the symbol, followed by its imports. Each file
   * precedes the files that it imports.
   */
  files({ name, symbol }: { name?: string; symbol?: string }): Buffer[] | undefined {
    const file = name === undefined ? this.#bySymbol.get(symbol ?? '') : this.#files.get(name);
    if (file === undefined) return undefined;
    const found = new Set([file]);
    for (const one of found) {
      for (const imported of one.dependency) found.add(this.#files.get(imported)!);
    }
    // protoc lists imports first.
    const ordered = [...this.#files.values()].filter((one) => found.has(one)).reverse();
    return ordered.map((one) => this.#bytesOf(one));
  }

  #bytesOf(file: FileDescriptorProto): Buffer {
    const bytes = this.#bytes.get(file) ?? Buffer.from(toBinary(FileDescriptorProtoSchema, file));
    this.#bytes.set(file, bytes);
    return bytes;
  }
}

function olderGeneration(file: FileDescriptorProto): FileDescriptorProto {
  const older = fromBinary(FileDescriptorProtoSchema, toBinary(FileDescriptorProtoSchema, file));
  older.package = OLDER.to;
  older.name = `v1alpha/${file.name}`;
  for (const field of older.messageType.flatMap((message) => message.field)) {
    field.typeName = field.typeName.replace(`.${OLDER.from}.`, `.${OLDER.to}.`);
  }
  return older;
}

/** The proto files define only messages. Services are built from the server's RPC table. */
function addServices(
  files: readonly FileDescriptorProto[],
  rpcs: readonly Rpc<unknown, unknown>[],
): void {
  const names = new Map<unknown, string>();
  for (const [packageName, messages] of Object.entries(PACKAGES)) {
    for (const [name, codec] of Object.entries(messages))
      names.set(codec, `${packageName}.${name}`);
  }
  for (const { path, kind, request, response } of rpcs) {
    const [, service = '', method = ''] = path.split('/');
    const split = service.lastIndexOf('.');
    const packageName = service.slice(0, split);
    const typeOf = (codec: unknown): string => {
      const type = names.get(codec) ?? '';
      return `.${packageName === OLDER.to ? type.replace(OLDER.from, OLDER.to) : type}`;
    };
    const file = files.find(
      ({ package: name, messageType }) => name === packageName && messageType.length > 0,
    )!;
    const name = service.slice(split + 1);
    let descriptor = file.service.find((one) => one.name === name);
    if (descriptor === undefined) {
      descriptor = create(ServiceDescriptorProtoSchema, { name });
      file.service.push(descriptor);
    }
    descriptor.method.push(
      create(MethodDescriptorProtoSchema, {
        name: method,
        inputType: typeOf(request),
        outputType: typeOf(response),
        clientStreaming: kind === 'bidi',
        serverStreaming: kind !== 'unary',
      }),
    );
  }
}
