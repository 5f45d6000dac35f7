// The keys of one principal, whatever version numbers the keytab gives them.
//
// Scripts for Active Directory number every key 1, while the KDC may call that key version 2. Java
// then tries the key anyway. MIT's library does so only if it is given no principal, and then it
// also accepts tickets for the keytab's other services. So it gets a copy without those.
import koffi, { type IKoffiLib } from 'koffi';

const COPY = 'MEMORY:lockstep';
const END_OF_KEYTAB = -1765328202;

koffi.struct('Key', { magic: 'int32', type: 'int32', length: 'uint', contents: 'void *' });
koffi.struct('KeytabEntry', {
  magic: 'int32',
  principal: 'void *',
  time: 'int32',
  version: 'uint',
  key: 'Key',
});

/** The parameters after the context, which every function has first. */
const SIGNATURES = {
  krb5_parse_name: 'str, _Out_ void **',
  krb5_principal_compare: 'void *, void *',
  krb5_free_principal: 'void *',
  krb5_kt_default: '_Out_ void **',
  krb5_kt_resolve: 'str, _Out_ void **',
  krb5_kt_close: 'void *',
  krb5_kt_start_seq_get: 'void *, _Out_ void **',
  krb5_kt_next_entry: 'void *, _Out_ KeytabEntry *, _Inout_ void **',
  krb5_kt_end_seq_get: 'void *, _Inout_ void **',
  krb5_kt_add_entry: 'void *, KeytabEntry *',
  krb5_free_keytab_entry_contents: 'KeytabEntry *',
} as const;

type Name = keyof typeof SIGNATURES;

export class Keytab {
  readonly #functions: Map<string, (...args: unknown[]) => number>;
  readonly #describe: (context: unknown, code: number) => string;
  readonly #context: unknown;

  /** `context` is a krb5_context. The environment names the file. */
  constructor(library: IKoffiLib, context: unknown) {
    this.#context = context;
    this.#describe = library.func('str! krb5_get_error_message(void *, int)');
    this.#functions = new Map(
      Object.entries(SIGNATURES).map(([name, rest]) => [
        name,
        library.func(`int32 ${name}(void *, ${rest})`),
      ]),
    );
  }

  /** Reads the file. `use` gets the copy's name. The copy lasts while the library uses it. */
  withKeysOf<T>(principal: string, use: (copy: string) => T): T {
    const releases: (() => void)[] = [];
    const open = (opener: Name, closer: Name, ...args: unknown[]): unknown => {
      const handle = [null];
      this.#check(this.#call(opener, ...args, handle));
      releases.unshift(() => this.#call(closer, handle[0]));
      return handle[0];
    };
    try {
      const wanted = open('krb5_parse_name', 'krb5_free_principal', principal);
      const copy = open('krb5_kt_resolve', 'krb5_kt_close', COPY);
      const count = this.#copy(open('krb5_kt_default', 'krb5_kt_close'), copy, wanted);
      if (count === 0) throw new Error(`No key table entry found for ${principal}`);
      return use(COPY);
    } finally {
      for (const release of releases) release();
    }
  }

  #copy(from: unknown, to: unknown, principal: unknown): number {
    const cursor = [null];
    this.#check(this.#call('krb5_kt_start_seq_get', from, cursor));
    try {
      for (let count = 0; ;) {
        const entry: { principal?: unknown } = {};
        const code = this.#call('krb5_kt_next_entry', from, entry, cursor);
        if (code === END_OF_KEYTAB) return count;
        this.#check(code);
        const isWanted = this.#call('krb5_principal_compare', entry.principal, principal) !== 0;
        const added = isWanted ? this.#call('krb5_kt_add_entry', to, entry) : 0;
        this.#call('krb5_free_keytab_entry_contents', entry);
        this.#check(added);
        if (isWanted) count++;
      }
    } finally {
      this.#call('krb5_kt_end_seq_get', from, cursor);
    }
  }

  #call(name: Name, ...args: unknown[]): number {
    return this.#functions.get(name)!(this.#context, ...args);
  }

  #check(code: number): void {
    if (code !== 0) throw new Error(this.#describe(this.#context, code));
  }
}
