import { create, createFileRegistry, fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ServerReflectionRequest } from '../src/gen/reflection.ts';
import { etcdApi } from '../src/index.ts';
import { EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;

beforeAll(async () => {
  server = await EtcdFixture.open();
});

afterAll(() => server.close());

const RPCS = Object.values(etcdApi).flatMap((service) => Object.values(service));

it.each(Object.entries(etcdApi.REFLECTION))('%s describes every RPC', async (_, rpc) => {
  const stream = server.stream(rpc);
  const ask = (question: Partial<ServerReflectionRequest>) => {
    stream.send({ host: '', ...question } as ServerReflectionRequest);
    return stream.next();
  };
  const { listServicesResponse } = await ask({ listServices: '*' });
  const services = listServicesResponse!.service.map(({ name }) => name);
  expect(new Set(services)).toEqual(new Set(RPCS.map(({ path }) => path.split('/')[1])));
  const methods: string[] = [];
  for (const name of services) {
    const { fileDescriptorResponse } = await ask({ fileContainingSymbol: name });
    const files = fileDescriptorResponse!.fileDescriptorProto.map((bytes) =>
      fromBinary(FileDescriptorProtoSchema, bytes),
    );
    // Throws when a message that is named is not in them: then `npm run generate` is due.
    const registry = createFileRegistry(create(FileDescriptorSetSchema, { file: files.reverse() }));
    const service = registry.getService(name)!;
    methods.push(...service.methods.map((method) => `/${name}/${method.name}`));
  }
  expect(methods.sort()).toEqual(RPCS.map(({ path }) => path).sort());
  const { errorResponse } = await ask({ fileContainingSymbol: 'no.Such' });
  expect(errorResponse).toEqual({ errorCode: 5, errorMessage: 'not found: no.Such' });
  stream.raw.end();
  await stream.ended;
});
