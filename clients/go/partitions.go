package lockstep

import (
	"context"
	"strconv"
	"time"
)

const restartPauseMax = 30 * time.Second

// partitions are those of one instance. The plan only says which to ask for: their locks exclude.
type partitions struct {
	*recipe
	work PartitionWork
	// The newest task of each partition, also if it is no longer wanted.
	tasks map[int]*partitionTask
}

type partitionTask struct {
	wanted context.Context
	stop   context.CancelFunc
	ended  chan struct{}
}

func partitionsPrefix(name string) string { return name + ".partition/" }

// keep starts and stops only what differs. No work begins once membership is stopping.
func (p *partitions) keep(share []int, membership turn) {
	isWanted := make(map[int]bool, len(share))
	for _, partition := range share {
		isWanted[partition] = true
		if before := p.tasks[partition]; before == nil || before.wanted.Err() != nil {
			task := &partitionTask{ended: make(chan struct{})}
			task.wanted, task.stop = context.WithCancel(membership.unstopped)
			p.tasks[partition] = task
			go func() {
				defer close(task.ended)
				if before != nil {
					<-before.ended
				}
				if err := p.serve(task.wanted, partition, membership); task.wanted.Err() == nil {
					p.fail(err)
				}
			}()
		}
	}
	for partition, task := range p.tasks {
		if !isWanted[partition] {
			task.stop()
		}
	}
}

func (p *partitions) awaitEnd() {
	for _, task := range p.tasks {
		<-task.ended
	}
}

func (p *partitions) serve(wanted context.Context, partition int, membership turn) error {
	lock := partitionsPrefix(p.claim.title()) + strconv.Itoa(partition)
	for pause := retryAfter; wanted.Err() == nil; pause = min(2*pause, restartPauseMax) {
		hasFailedSoon := false
		if err := p.withLock(wanted, lock, p.claim.owner, true, func(t turn) error {
			if membership.isStopping() || t.isStopping() {
				return nil
			}
			startedAt := time.Now()
			if err := guarded(func() error { return p.work(t.ctx, t.Hold, partition) }); err != nil && !t.isStopping() {
				hasFailedSoon = time.Since(startedAt) <= restartPauseMax
				p.warn("A partition's work has failed, and will be tried again", "partition", partition, "error", err)
			}
			return nil
		}); err != nil {
			return err
		}
		if !hasFailedSoon {
			pause = retryAfter
		}
		sleep(wanted, pause)
	}
	return nil
}
