package main

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// On Linux, Go's timers wait in whole milliseconds. A timerfd wakes the poller on time, without spinning.
type fineTimer struct {
	descriptor int
	file       *os.File
}

func newFineTimer() fineTimer {
	descriptor := must(unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC))
	return fineTimer{descriptor, os.NewFile(uintptr(descriptor), "timerfd")}
}

// The duration must be above zero, which would disarm the timer.
func (t fineTimer) sleep(duration time.Duration) {
	expiry := unix.ItimerSpec{Value: unix.NsecToTimespec(duration.Nanoseconds())}
	check(unix.TimerfdSettime(t.descriptor, 0, &expiry, nil))
	var expirations [8]byte
	must(t.file.Read(expirations[:]))
}

func (t fineTimer) close() { t.file.Close() }
