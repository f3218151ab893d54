package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/internal/process"
)

// kill ends a node like a power failure would, and waits until it is gone.
func kill(f *fleet.Fleet, stackID string) error {
	who, alive, err := f.ProcessOf(stackID)
	if err != nil || !alive {
		return err
	}
	if err := who.Signal(syscall.SIGKILL); err != nil && !errors.Is(err, process.ErrGone) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return who.Wait(ctx)
}
