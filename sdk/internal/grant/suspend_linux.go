package grant

import (
	"context"
	"errors"
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// onClockSteps calls stepped at first, and whenever the wall clock jumps, as it does when the machine resumes.
// It returns when ctx is done, or earlier if the kernel does not report that.
func onClockSteps(ctx context.Context, stepped func()) {
	if now := time.Now(); now == now.Round(0) {
		return // in a bubble of testing/synctest, which has no monotonic clock, the read would stop time
	}
	fd, err := unix.TimerfdCreate(unix.CLOCK_REALTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return
	}
	timer := os.NewFile(uintptr(fd), "timerfd")
	defer timer.Close()
	// The timer need not expire, because each jump cancels a read. If it does, the caller continues by polling.
	last := &unix.ItimerSpec{Value: unix.NsecToTimespec(math.MaxInt64)}
	if unix.TimerfdSettime(fd, unix.TFD_TIMER_ABSTIME|unix.TFD_TIMER_CANCEL_ON_SET, last, nil) != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = timer.SetReadDeadline(time.Now()) })()
	for err = unix.ECANCELED; errors.Is(err, unix.ECANCELED); _, err = timer.Read(make([]byte, 8)) {
		stepped()
	}
}
