package checker

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap/zaptest"
)

// history is what the clients saw, and the requests in the members' log.
type history struct {
	config    validate.Config
	reports   []report.ClientReport
	persisted []model.EtcdRequest
}

func load(t *testing.T) *history {
	detail, err := report.LoadTrafficDetail(reportsPath())
	require.NoError(t, err)
	h := &history{config: validate.Config{ExpectRevisionUnique: detail.ExpectUniqueRevision}}
	h.reports, err = report.LoadClientReports(reportsPath())
	require.NoError(t, err)
	file, err := os.Open(filepath.Join(*directory, "persisted.json"))
	require.NoError(t, err)
	defer file.Close()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	require.NoError(t, decoder.Decode(&h.persisted))
	return h
}

func (h *history) validate(t *testing.T) validate.RobustnessResult {
	return validate.ValidateAndReturnVisualize(zaptest.NewLogger(t), h.config, h.reports, h.persisted, 5*time.Minute)
}

// TestValidate needs a success from each validation: etcd reports no error for one that it skips.
func TestValidate(t *testing.T) {
	h := load(t)
	result := h.validate(t)
	require.NoError(t, result.Error())
	for _, part := range []validate.Result{result.Linearization.Result, result.Watch, result.Serializable} {
		require.Equal(t, validate.Success, part.Status)
	}
	var operations, failed, events int
	for _, client := range h.reports {
		operations += len(client.KeyValue)
		events += client.WatchEventCount()
		for _, operation := range client.KeyValue {
			if operation.Output.(model.MaybeEtcdResponse).Error != "" {
				failed++
			}
		}
	}
	fmt.Printf("valid: %d operations (%d failed), %d watch events, %d persisted requests\n",
		operations, failed, events, len(h.persisted))
}

// TestTampered shows that each validation can fail: it changes one thing in a valid history.
func TestTampered(t *testing.T) {
	for _, each := range []struct {
		name   string
		tamper func(*history) bool
		want   string
	}{
		{"a read returns another value", changeRead(isCurrent), "linearization: Failure: illegal"},
		{"a read of an old revision returns another value", changeRead(isOld), "serializable: Failure"},
		{"a watcher misses a revision", dropWatchResponse, "watch: Failure: broke Reliable"},
		{"the log lacks an acknowledged write", dropLastWrite, "watch: Failure: broke Reliable"},
	} {
		t.Run(each.name, func(t *testing.T) {
			h := load(t)
			require.True(t, each.tamper(h), "the history has nothing to change")
			require.ErrorContains(t, h.validate(t).Error(), each.want)
			fmt.Println("rejected:", each.name)
		})
	}
}

func isCurrent(asked, _ int64) bool   { return asked == 0 }
func isOld(asked, current int64) bool { return asked != 0 && asked < current }

// changeRead changes the earliest such read, because refuting a history gets slow after a fault.
func changeRead(matches func(asked, current int64) bool) func(*history) bool {
	return func(h *history) bool {
		var earliest *model.RangeResponse
		var earliestCall int64
		for _, client := range h.reports {
			for _, operation := range client.KeyValue {
				request, response := operation.Input.(model.EtcdRequest), operation.Output.(model.MaybeEtcdResponse)
				if response.Range == nil || len(response.Range.KVs) == 0 {
					continue
				}
				if matches(request.Range.Revision, response.Revision) && (earliest == nil || operation.Call < earliestCall) {
					earliest, earliestCall = response.Range, operation.Call
				}
			}
		}
		if earliest != nil {
			earliest.KVs[0].Value.Value = "never written"
		}
		return earliest != nil
	}
}

// dropWatchResponse removes the second of three consecutive responses with events.
func dropWatchResponse(h *history) bool {
	isEmpty := func(response model.WatchResponse) bool { return len(response.Events) == 0 }
	for _, client := range h.reports {
		for i, watch := range client.Watch {
			if len(watch.Responses) >= 3 && !slices.ContainsFunc(watch.Responses[:3], isEmpty) {
				client.Watch[i].Responses = slices.Delete(watch.Responses, 1, 2)
				return true
			}
		}
	}
	return false
}

// dropLastWrite removes the put with which etcd's traffic ends.
func dropLastWrite(h *history) bool {
	before := len(h.persisted)
	h.persisted = slices.DeleteFunc(h.persisted, func(request model.EtcdRequest) bool {
		return request.Txn != nil && slices.ContainsFunc(request.Txn.OperationsOnSuccess,
			func(operation model.EtcdOperation) bool { return operation.Put.Key == "tombstone" })
	})
	return len(h.persisted) < before
}
