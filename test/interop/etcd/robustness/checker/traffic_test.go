// Package checker points etcd's robustness checker at members that robustness.test.ts runs. It is
// built with `go test -c`, because etcd's traffic generator needs a *testing.T.
package checker

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
)

var (
	directory   = flag.String("directory", "", "holds the clients' reports and persisted.json")
	endpoints   = flag.String("endpoints", "", "HOST:PORT of each member, separated by commas")
	trafficName = flag.String("traffic", "", "a name in the table of workloads")
	isBusy      = flag.Bool("busy", false, "require no request rate, and wait longer for responses")
)

var workloads = map[string]struct {
	traffic traffic.Traffic
	rate    traffic.KeyValue
}{
	"EtcdPutDeleteLease":     {traffic.EtcdPutDeleteLease, traffic.KeyValueMedium},
	"EtcdPut":                {traffic.EtcdPut, traffic.KeyValueHigh},
	"Kubernetes":             {traffic.Kubernetes, traffic.KeyValueHigh},
	"KubernetesCreateDelete": {traffic.KubernetesCreateDelete, traffic.KeyValueMedium},
}

// member is a process that etcd's framework did not start. Only its endpoint is asked for.
type member struct {
	e2e.EtcdProcess
	endpoint string
}

func (m member) EndpointsGRPC() []string { return []string{m.endpoint} }

func reportsPath() string { return filepath.Join(*directory, "reports") }

// TestTraffic runs a workload, compares the members' hashes, and saves what the clients saw.
func TestTraffic(t *testing.T) {
	workload, ok := workloads[*trafficName]
	require.Truef(t, ok, "unknown -traffic %q", *trafficName)
	if *isBusy {
		workload.rate.MinimalQPS = 0
		// Each write that times out has an unknown outcome, and multiplies the checker's search.
		traffic.RequestTimeout = time.Second
	}
	cluster := &e2e.EtcdProcessCluster{}
	for endpoint := range strings.SplitSeq(*endpoints, ",") {
		cluster.Procs = append(cluster.Procs, member{endpoint: endpoint})
	}
	ctx, log := t.Context(), zaptest.NewLogger(t)
	ids, start := identity.NewIDProvider(), time.Now()
	workers, watchers := client.NewSet(ids, start), client.NewSet(ids, start)

	// One watcher at each member must see every revision up to the last.
	lastRevision, watched := make(chan int64, 1), make(chan error, 1)
	go func() {
		watched <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: log, Endpoints: cluster.EndpointsGRPC(), MaxRevisionChan: lastRevision, ClientSet: watchers,
		})
	}()
	profile := traffic.Profile{
		KeyValue: &workload.rate, Watch: &traffic.WatchDefault, Compaction: &traffic.CompactionDefault,
	}
	reports := traffic.SimulateTraffic(ctx, t, log, cluster, profile, workload.traffic, faults(start), workers)
	lastRevision <- report.OperationsMaxRevision(reports)
	require.NoError(t, <-watched)

	detail := &report.TrafficDetail{ExpectUniqueRevision: workload.traffic.ExpectUniqueRevision()}
	saved, err := report.NewTestReport(zap.NewNop(), reportsPath(), nil, detail)
	require.NoError(t, err)
	saved.SetClientReports(slices.Concat(reports, watchers.Reports()))
	require.NoError(t, saved.SaveEtcdData())
	require.NoError(t, client.CheckEndOfTestHashKV(ctx, cluster))
}

// faults follows standard input: a line begins the faults, and its end ends them and the traffic.
func faults(start time.Time) <-chan report.FailpointInjection {
	over := make(chan report.FailpointInjection, 1)
	go func() {
		fmt.Scanln()
		from := time.Since(start)
		io.Copy(io.Discard, os.Stdin)
		over <- report.FailpointInjection{Start: from, End: time.Since(start)}
	}()
	return over
}
