// Command measure runs a command, and appends its wall time and CPU time to a file:
//
//	measure FILE NAME COMMAND [ARGUMENT...]
//
// The NAME "." stands for the name of the working directory, which tells the suites apart when
// measure is the -exec program of go test. Unlike time(1), measure also counts descendants that have
// detached from their parent, such as the nodes that `agentos up` starts, if they end before the
// command does.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: measure FILE NAME COMMAND [ARGUMENT...]")
		os.Exit(2)
	}

	code, err := measure(os.Args[1], os.Args[2], os.Args[3:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "measure:", err)
		os.Exit(1)
	}
	os.Exit(code)
}

// measure runs argv, appends its times to file, and returns its exit code.
func measure(file, name string, argv []string) (int, error) {
	if name == "." {
		dir, err := os.Getwd()
		if err != nil {
			return 0, err
		}
		name = filepath.Base(dir)
	}

	began := time.Now()
	code, err := run(argv)
	if err != nil {
		return 0, err
	}

	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage); err != nil {
		return 0, fmt.Errorf("read the CPU time: %w", err)
	}
	cpu := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	if code != 0 {
		name += " FAILED"
	}

	out, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	_, err = fmt.Fprintf(out, "%6.0f s %6.0f s  %s\n", time.Since(began).Seconds(), cpu.Seconds(), name)
	return code, errors.Join(err, out.Close())
}

// run starts argv and waits for its end. Meanwhile it adopts and reaps the orphans among its
// descendants, which adds their CPU time to that of this process's children.
func run(argv []string) (code int, err error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("become a subreaper: %w", err)
	}
	// Ctrl-C reaches the command too, which decides when to end.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)

	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}

	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return 0, fmt.Errorf("wait for %s: %w", argv[0], err)
		}
		if pid != cmd.Process.Pid {
			continue
		}

		if status.Signaled() {
			return 128 + int(status.Signal()), nil
		}
		return status.ExitStatus(), nil
	}
}
