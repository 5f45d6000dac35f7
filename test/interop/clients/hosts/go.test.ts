// @module-tag search

// Go services that already have their libraries add the client as its README says.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../support/directories.ts';
import { isLong } from '../../../support/rounds.ts';
import { run } from '../../../support/tarballs.ts';
import { CLIENTS, useEndpoint } from './checkout.ts';

const MAIN = `package main
import ("context"; "fmt"; "os")
var ctx, endpoint, write = context.Background(), os.Args[1], func() {}
func must[T any](value T, err error) T { if err != nil { panic(err) }; return value }
func main() { write(); fmt.Print(read()) }`;

const WITH_LOCKSTEP = `package main
import ("context"; "os"; "lockstep.invalid/lockstep"; _ "lockstep.invalid/lockstep/otellockstep")
func init() {
  write = func() {
    client := must(lockstep.Connect(ctx, lockstep.Options{Endpoints: []string{endpoint}}))
    defer client.Close()
    must(0, client.WithLock(ctx, "job", func(ctx context.Context, hold *lockstep.Hold) error {
      _, err := hold.Commit(ctx, lockstep.Put("host", []byte(os.Args[2])))
      return err
    }))
  }
}`;

const WITH_CLIENTV3 = `package main
import clientv3 "go.etcd.io/etcd/client/v3"
func read() string {
  client := must(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}}))
  return string(must(client.Get(ctx, "host")).Kvs[0].Value)
}`;

/** The manager is not started, so it looks for no API server. */
const WITH_MANAGER = `package main
import ("os"; "k8s.io/client-go/rest"; ctrl "sigs.k8s.io/controller-runtime")
func read() string {
  must(ctrl.NewManager(&rest.Config{Host: endpoint}, ctrl.Options{}))
  return os.Args[2]
}`;

/** The client raises gRPC and what that needs, but not these. */
const KEPT = /^(go |go\.etcd\.io\/|(sigs\.)?k8s\.io\/)/;
const ETCD = 'go.etcd.io/etcd/client/v3';

describe.runIf(isLong)('a Go service', { timeout: 1_800_000 }, () => {
  const endpoint = useEndpoint();

  it.for([
    { module: `${ETCD}@v3.5.17`, host: WITH_CLIENTV3 },
    { module: `${ETCD}@v3.5.37`, host: WITH_CLIENTV3 },
    { module: `${ETCD}@v3.6.17`, host: WITH_CLIENTV3 },
    { module: 'sigs.k8s.io/controller-runtime@v0.19.4', host: WITH_MANAGER },
  ])('with $module keeps that version, and takes a lock', async (row, { onTestFinished }) => {
    const project = temporaryDirectory(onTestFinished, 'go-host-');
    const go = (...args: string[]) =>
      run(project, 'env', '-u', 'GOROOT', 'CGO_ENABLED=0', 'go', ...args);
    const versions = async () =>
      (await run(project, 'cat', 'go.mod')).match(/^go \S+|(?<=^\t|^require )\S+ v\S+/gm)!;
    writeFileSync(join(project, 'main.go'), MAIN);
    writeFileSync(join(project, 'host.go'), row.host);
    await go('mod', 'init', 'shop');
    await go('get', row.module);
    await go('mod', 'tidy');
    const before = (await versions()).filter((line) => KEPT.test(line));

    writeFileSync(join(project, 'locks.go'), WITH_LOCKSTEP);
    await go('mod', 'edit', '-replace', `lockstep.invalid/lockstep=${join(CLIENTS, 'go')}`);
    await go('mod', 'tidy');
    await go('build', '-trimpath', '-gcflags=all=-l -dwarf=false');
    expect(await run(project, './shop', endpoint(), row.module)).toBe(row.module);
    expect(before.length).toBeGreaterThan(2);
    expect(await versions()).toEqual(expect.arrayContaining(before));
  });
});
