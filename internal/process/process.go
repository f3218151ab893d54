package process

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/retry"
)

// ErrGone means that the process has ended, or that its PID now belongs to another process.
var ErrGone = errors.New("process: the process has already exited")

// Identity identifies a process on this machine, even if its PID is reused later.
type Identity struct {
	PID int `json:"pid"`
	// Start is an opaque value derived from the start time that the kernel reports, on Linux together with the boot ID.
	Start string `json:"start"`
}

// Self returns the identity of this process.
func Self() (Identity, error) { return Of(os.Getpid()) }

// Of returns the identity of the process that currently has pid, or ErrGone if there is none.
func Of(pid int) (Identity, error) {
	start, err := startOf(pid)
	if err != nil {
		return Identity{}, err
	}
	return Identity{PID: pid, Start: start}, nil
}

// Alive reports whether the process is still running. A zombie, which has ended but was not waited for, is not.
func (i Identity) Alive() bool {
	if i.PID <= 0 {
		return false
	}
	start, err := startOf(i.PID)
	return err == nil && sameStart(start, i.Start)
}

// sameStart compares two start values. A process that can't read the boot ID leaves it out; then the rest has to be equal.
func sameStart(a, b string) bool {
	bootA, ticksA, _ := strings.Cut(a, "/")
	bootB, ticksB, _ := strings.Cut(b, "/")
	return ticksA == ticksB && (bootA == bootB || ticksA != "" && (bootA == "" || bootB == ""))
}

// Signal sends sig to the process. It returns ErrGone if the process has ended.
func (i Identity) Signal(sig syscall.Signal) error {
	if i.PID <= 0 {
		return ErrGone
	}
	return i.signal(sig)
}

// Wait blocks until the process has ended or ctx is done, and returns ctx's error in the latter case.
func (i Identity) Wait(ctx context.Context) error {
	if !i.Alive() {
		return nil
	}
	return i.wait(ctx)
}

// await polls alive until it returns false or ctx is done. It is for systems without a notification of the end of a process.
func await(ctx context.Context, alive func() bool) error {
	return retry.Poll(ctx, 20*time.Millisecond, func() bool { return !alive() })
}
