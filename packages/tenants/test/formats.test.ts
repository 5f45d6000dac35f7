import { BinaryReader, BinaryWriter, UnknownFormatError } from '@lockstep/model';
import { expect, it } from 'vitest';
import {
  encodeAuth,
  encodeChange,
  encodeRemove,
  tenantsExtension,
  tenantsOf,
} from '../src/index.ts';
import { storedValueCodec } from '../src/state/record.ts';
import { addTenant } from '../src/testing/index.ts';
import { openWorld } from './world.ts';

const HEAD_BYTES = 5;
const longer = (bytes: Uint8Array): Uint8Array => Uint8Array.of(...bytes, 0);

it('refuses records and commands with trailing bytes', async () => {
  const { replica, state } = await openWorld();
  await addTenant(replica, 'pay', { certificates: ['one'] });
  const tenants = tenantsOf(state);
  for (const value of [tenants.settings, tenants.named('pay')!.record]) {
    const writer = new BinaryWriter();
    storedValueCodec.encode(writer, value);
    const bytes = writer.take();
    expect(storedValueCodec.decode(new BinaryReader(bytes))).toEqual(value);
    const decode = () => storedValueCodec.decode(new BinaryReader(longer(bytes)));
    expect(decode).toThrow(UnknownFormatError);
  }
  const change = encodeChange({ name: 'new', isNew: true });
  for (const [at, command] of [change, encodeRemove('pay'), encodeAuth('enable')].entries()) {
    const decode = (bytes: Uint8Array) => () =>
      tenantsExtension.procedures[at]!.decode(new BinaryReader(bytes.subarray(HEAD_BYTES)));
    expect(decode(command)).not.toThrow();
    expect(decode(longer(command))).toThrow(UnknownFormatError);
  }
});
