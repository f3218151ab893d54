package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// check ends the program if err isn't nil.
func (b *bench) check(err error) {
	if err != nil {
		b.stage.Fatal(err)
	}
}

// program returns a command with additional environment variables. The process is killed when this one ends.
func program(path string, args []string, env ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// child returns a command that runs this program in another role.
func child(role string, args ...string) *exec.Cmd {
	return program("/proc/self/exe", args, envRole+"="+role)
}

// testBinary builds the test binary of a package and returns its path.
func (b *bench) testBinary(pkg string) string {
	root, err := harness.Root()
	b.check(err)
	out := filepath.Join(b.stage.TempDir(), filepath.Base(pkg)+".test")
	cmd := exec.Command("go", "test", "-c", "-o", out, "./"+pkg)
	cmd.Dir = root
	if text, err := cmd.CombinedOutput(); err != nil {
		b.stage.Fatalf("go test -c ./%s: %v\n%s", pkg, err, text)
	}
	return out
}

// cli runs the command line against a cluster.
func (b *bench) cli(binary string, at *harness.Cluster, key string, args ...string) {
	dir := b.stage.TempDir()
	b.check(os.WriteFile(filepath.Join(dir, "key"), []byte(key), 0o600))

	env := []string{"AGENTOS_API_URL=" + at.Nodes[0].URL(), "AGENTOS_KEY_FILE=key"}
	out := harness.Command(b.stage, time.Minute, dir, env, append([]string{binary}, args...)...)
	if out.Code != 0 {
		b.stage.Fatalf("agentos %v: %+v", args, out)
	}
}

// serve starts a baseline server and returns its address and PID.
func (b *bench) serve(role string, args ...string) (addr string, pid int) {
	cmd := child(role, args...)
	in, err := cmd.StdinPipe()
	b.check(err)
	out, err := cmd.StdoutPipe()
	b.check(err)
	b.check(cmd.Start())
	b.stage.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	_, err = fmt.Fscanln(out, &addr)
	b.check(err)
	return addr, cmd.Process.Pid
}

// load executes one order in its own process.
func (b *bench) load(o order) (r result) {
	if b.operations > 0 {
		o.Each, o.Seconds = b.operations, 600
	}
	text, err := json.Marshal(o)
	b.check(err)
	cmd := child("load")
	cmd.Stdin = bytes.NewReader(text)
	out, err := cmd.Output()
	b.check(err)
	b.check(json.Unmarshal(out, &r))
	if r.Errors > 0 {
		b.stage.Fatalf("load %s: %d errors, the first: %s", o.Do, r.Errors, r.First)
	}
	return r
}

// costing executes o and also returns the CPU time in ms that pids used per counted operation.
func (b *bench) costing(o order, pids ...int) (r result, each float64) {
	before := b.usedCPU(pids)
	r = b.load(o)
	return r, ms(b.usedCPU(pids)-before) / float64(r.Count)
}

// usedCPU returns the CPU time that the processes have used so far.
func (b *bench) usedCPU(pids []int) (sum time.Duration) {
	for _, pid := range pids {
		d, err := harness.CPU(pid)
		b.check(err)
		sum += d
	}
	return sum
}

func (b *bench) fdatasync(dir string) time.Duration {
	text, err := child("fdatasync", dir).Output()
	b.check(err)
	var r result
	b.check(json.Unmarshal(text, &r))
	return median(r.Took)
}

// hold opens the order's streams and returns the increase of pid's resident memory per stream, in KiB.
func (b *bench) hold(pid int, o order) float64 {
	before, err := harness.RSS(pid)
	b.check(err)
	text, err := json.Marshal(o)
	b.check(err)
	cmd := child("load")
	in, err := cmd.StdinPipe()
	b.check(err)
	out, err := cmd.StdoutPipe()
	b.check(err)
	b.check(cmd.Start())
	_, err = in.Write(text)
	b.check(err)
	var ready string
	_, err = fmt.Fscanln(out, &ready)
	b.check(err)
	after, err := harness.RSS(pid)
	b.check(err)
	b.check(in.Close())
	b.check(cmd.Wait())
	return float64(after-before) / 1024 / float64(o.Connections)
}
