//go:build !linux

package main

import "time"

// The benchmark prints the round trip that it measures, which shows how exact Go's timers are here.
type fineTimer struct{}

func newFineTimer() fineTimer { return fineTimer{} }

func (fineTimer) sleep(duration time.Duration) { time.Sleep(duration) }

func (fineTimer) close() {}
