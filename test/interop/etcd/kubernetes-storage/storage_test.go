// Runs the storage tests that k8s.io/apiserver exports, with Kubernetes' own etcd store, against
// the server at -endpoint. That server must be new: some tests read from revision 1.
package storage

import (
	"context"
	"flag"
	"path"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"k8s.io/apimachinery/pkg/api/apitesting"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	support "k8s.io/apiserver/pkg/storage/feature"
	suite "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/apiserver/pkg/util/feature"
	gates "k8s.io/component-base/featuregate/testing"
	"k8s.io/utils/clock"
)

var (
	endpoint    = flag.String("endpoint", "", "HOST:PORT of the server")
	rangeStream = flag.Bool("range-stream", true, "list with RangeStream")
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A test may replace the transformer while the store is in use.
type replaceable struct {
	atomic.Pointer[value.Transformer]
}

func (r *replaceable) TransformFromStorage(ctx context.Context, data []byte, about value.Context) ([]byte, bool, error) {
	return (*r.Load()).TransformFromStorage(ctx, data, about)
}

func (r *replaceable) TransformToStorage(ctx context.Context, data []byte, about value.Context) ([]byte, error) {
	return (*r.Load()).TransformToStorage(ctx, data, about)
}

// One test's store, under a prefix of its own, with the callbacks that the tests ask for.
type fixture struct {
	storage.Interface
	client      *kubernetes.Client
	lists       *suite.KubernetesRecorder
	reads       *suite.KVRecorder
	prefix      string
	codec       runtime.Codec
	original    *suite.PrefixTransformer
	transformer replaceable
}

func open(t *testing.T) *fixture {
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{*endpoint}})
	check(t, err)
	t.Cleanup(func() { client.Close() })
	f := &fixture{client: client, prefix: "/" + t.Name()}
	f.lists = suite.NewKubernetesRecorder(client.Kubernetes)
	f.reads = suite.NewKVRecorder(client.KV, f.lists)
	client.Kubernetes, client.KV = f.lists, f.reads
	f.original = suite.NewPrefixTransformer([]byte("test!"), false)
	f.use(f.original)

	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	check(t, example.AddToScheme(scheme))
	check(t, examplev1.AddToScheme(scheme))
	codec := apitesting.TestCodec(serializer.NewCodecFactory(scheme), examplev1.SchemeGroupVersion)
	compactor := etcd3.NewCompactor(client.Client, 0, clock.RealClock{}, nil)
	t.Cleanup(compactor.Stop)
	leases := etcd3.NewDefaultLeaseManagerConfig()
	// The tests wait for objects with a TTL of one second to expire.
	leases.ReuseDurationSeconds = 1
	versioner := storage.APIObjectVersioner{}
	store, err := etcd3.New(client, compactor, codec,
		func() runtime.Object { return &example.Pod{} },
		func() runtime.Object { return &example.PodList{} },
		f.prefix, "/pods/", schema.GroupResource{Resource: "pods"}, &f.transformer, leases,
		etcd3.NewDefaultDecoder(codec, versioner), versioner)
	check(t, err)
	t.Cleanup(store.Close)
	f.Interface, f.codec = store, codec
	return f
}

func (f *fixture) use(transformer value.Transformer) { f.transformer.Store(&transformer) }

func (f *fixture) UpdatePrefixTransformer(modify suite.PrefixTransformerModifier) func() {
	duplicate := *f.original
	f.use(modify(&duplicate))
	return func() { f.use(f.original) }
}

func (f *fixture) isStored(ctx context.Context, t *testing.T, key string) {
	found, err := f.client.KV.Get(ctx, path.Join(f.prefix, key))
	check(t, err)
	if len(found.Kvs) != 1 {
		t.Fatalf("%s is not stored", key)
	}
}

// A list that is too long or too short decodes the wrong number of objects.
func (f *fixture) hasDecoded(t *testing.T, _, objects uint64) {
	if decoded := f.original.GetReadsAndReset(); decoded != objects {
		t.Errorf("decoded %d objects, not %d", decoded, objects)
	}
}

func (f *fixture) write(ctx context.Context, t *testing.T) int64 {
	put, err := f.client.KV.Put(ctx, "unrelated", "")
	check(t, err)
	return put.Header.Revision
}

func (f *fixture) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	revision, err := strconv.ParseInt(resourceVersion, 10, 64)
	check(t, err)
	// Kubernetes compacts only if it knows the version of its marker key.
	marker, err := f.client.KV.Get(ctx, "compact_rev_key")
	check(t, err)
	var version int64
	for _, kv := range marker.Kvs {
		version = kv.Version
	}
	_, _, _, err = etcd3.Compact(ctx, f.client.Client, version, revision)
	check(t, err)
	for f.CompactRevision() != revision {
		check(t, ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
}

type test func(context.Context, *testing.T, *fixture)

// For a test that takes only the store, as the interface S.
func plain[S any](run func(context.Context, *testing.T, S)) test {
	return func(ctx context.Context, t *testing.T, f *fixture) { run(ctx, t, any(f).(S)) }
}

func counting(run func(context.Context, *testing.T, storage.Interface, suite.CallsValidation)) test {
	return func(ctx context.Context, t *testing.T, f *fixture) { run(ctx, t, f, f.hasDecoded) }
}

func compacting(run func(context.Context, *testing.T, storage.Interface, suite.Compaction)) test {
	return func(ctx context.Context, t *testing.T, f *fixture) { run(ctx, t, f, f.compact) }
}

// Left out: the tests of the watch cache, and those of objects that Kubernetes cannot decode.
var tests = []struct {
	name string
	run  test
}{
	{"Create", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestCreate(ctx, t, f, f.isStored)
	}},
	{"CreateWithTTL", plain(suite.RunTestCreateWithTTL)},
	{"CreateWithKeyExist", plain(suite.RunTestCreateWithKeyExist)},
	{"Get", plain(suite.RunTestGet)},
	{"KeySchema", plain(suite.RunTestKeySchema)},
	{"UnconditionalDelete", plain(suite.RunTestUnconditionalDelete)},
	{"ConditionalDelete", plain(suite.RunTestConditionalDelete)},
	{"DeleteWithSuggestion", plain(suite.RunTestDeleteWithSuggestion)},
	{"DeleteWithSuggestionAndConflict", plain(suite.RunTestDeleteWithSuggestionAndConflict)},
	{"DeleteWithConflict", plain(suite.RunTestDeleteWithConflict)},
	{"DeleteWithSuggestionOfDeletedObject", plain(suite.RunTestDeleteWithSuggestionOfDeletedObject)},
	{"ValidateDeletionWithSuggestion", plain(suite.RunTestValidateDeletionWithSuggestion)},
	{"ValidateDeletionWithOnlySuggestionValid", plain(suite.RunTestValidateDeletionWithOnlySuggestionValid)},
	{"PreconditionalDeleteWithSuggestion", plain(suite.RunTestPreconditionalDeleteWithSuggestion)},
	{"PreconditionalDeleteWithOnlySuggestionPass", plain(suite.RunTestPreconditionalDeleteWithOnlySuggestionPass)},
	{"GuaranteedUpdate", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestGuaranteedUpdate(ctx, t, f, f.isStored)
	}},
	{"GuaranteedUpdateWithTTL", plain(suite.RunTestGuaranteedUpdateWithTTL)},
	{"GuaranteedUpdateChecksStoredData", plain(suite.RunTestGuaranteedUpdateChecksStoredData)},
	{"GuaranteedUpdateWithConflict", plain(suite.RunTestGuaranteedUpdateWithConflict)},
	{"GuaranteedUpdateWithSuggestionAndConflict", plain(suite.RunTestGuaranteedUpdateWithSuggestionAndConflict)},
	{"TransformationFailure", plain(suite.RunTestTransformationFailure)},
	{"GetListRecursivePrefix", plain(suite.RunTestGetListRecursivePrefix)},
	{"ListPaging", plain(suite.RunTestListPaging)},
	{"NamespaceScopedList", plain(suite.RunTestNamespaceScopedList)},
	{"ListResourceVersionMatch", plain(suite.RunTestListResourceVersionMatch)},
	{"GetListNonRecursive", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestGetListNonRecursive(ctx, t, f.write, f)
	}},
	{"ConsistentList", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestConsistentList(ctx, t, f, f.write, false, true, false)
	}},
	{"ListContinuation", counting(suite.RunTestListContinuation)},
	{"ListContinuationWithFilter", counting(suite.RunTestListContinuationWithFilter)},
	{"ListPaginationRareObject", counting(suite.RunTestListPaginationRareObject)},
	{"Stats", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestStats(ctx, t, f, f.codec, f.original, false)
	}},
	{"Watch", plain(suite.RunTestWatch)},
	{"ClusterScopedWatch", plain(suite.RunTestClusterScopedWatch)},
	{"NamespaceScopedWatch", plain(suite.RunTestNamespaceScopedWatch)},
	{"DeleteTriggerWatch", plain(suite.RunTestDeleteTriggerWatch)},
	{"WatchFromNonZero", plain(suite.RunTestWatchFromNonZero)},
	{"DelayedWatchDelivery", plain(suite.RunTestDelayedWatchDelivery)},
	{"WatchError", plain(suite.RunTestWatchError)},
	{"WatchContextCancel", plain(suite.RunTestWatchContextCancel)},
	{"WatcherTimeout", plain(suite.RunTestWatcherTimeout)},
	{"WatchDeleteEventObjectHaveLatestRV", plain(suite.RunTestWatchDeleteEventObjectHaveLatestRV)},
	{"WatchInitializationSignal", plain(suite.RunTestWatchInitializationSignal)},
	{"ProgressNotify", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunOptionalTestProgressNotify(ctx, t, f, f.write)
	}},
	{"WatchDispatchBookmarkEvents", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestWatchDispatchBookmarkEvents(ctx, t, f, false)
	}},
	{"SendInitialEventsBackwardCompatibility", plain(suite.RunSendInitialEventsBackwardCompatibility)},
	{"WatchSemantics", plain(suite.RunWatchSemantics)},
	{"WatchSemanticInitialEventsExtended", plain(suite.RunWatchSemanticInitialEventsExtended)},
	{"WatchListMatchSingle", plain(suite.RunWatchListMatchSingle)},
	{"WatchErrorIsBlockingFurtherEvents", plain(suite.RunWatchErrorIsBlockingFurtherEvents)},
	// These compact the whole server, so they come last.
	{"List", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestList(ctx, t, f, f.compact, false, f.lists)
	}},
	{"ListInconsistentContinuation", compacting(suite.RunTestListInconsistentContinuation)},
	{"WatchFromZero", compacting(suite.RunTestWatchFromZero)},
	{"CompactRevision", func(ctx context.Context, t *testing.T, f *fixture) {
		suite.RunTestCompactRevision(ctx, t, f, f.write, f.compact)
	}},
}

func TestStorage(t *testing.T) {
	gates.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, features.EtcdRangeStream, *rangeStream)
	var streams uint64
	for _, each := range tests {
		t.Run(each.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
			t.Cleanup(cancel)
			f := open(t)
			each.run(ctx, t, f)
			streams += f.reads.GetStreamReadsAndReset()
		})
	}
	// Kubernetes silently falls back to Range if the server refuses RangeStream.
	isSupported := support.DefaultFeatureSupportChecker.Supports(storage.RangeStream)
	if (streams > 0 && isSupported) != *rangeStream {
		t.Errorf("RangeStream was called %d times; supported: %t", streams, isSupported)
	}
}
