package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// etcdTrio is a trio of etcd with default settings, which have no TLS. It is called through etcd's
// JSON gateway.
type etcdTrio struct {
	b         *bench
	argv      [3][]string
	processes [3]*exec.Cmd
	clients   [3]*harness.Client
}

// startEtcdTrio starts three members at once, and returns the time until all know a leader.
func (b *bench) startEtcdTrio() (*etcdTrio, time.Duration) {
	t := &etcdTrio{b: b}
	dir := b.stage.TempDir()

	var members []string
	for i := range 3 {
		name := fmt.Sprint("m", i)
		clientAddr, _ := b.freeAddress()
		peerAddr, _ := b.freeAddress()

		members = append(members, name+"=http://"+peerAddr)
		t.clients[i] = harness.NewClient("http://"+clientAddr, "")
		t.argv[i] = []string{
			"etcd", "--name=" + name, "--data-dir=" + filepath.Join(dir, name),
			"--listen-client-urls=http://" + clientAddr, "--advertise-client-urls=http://" + clientAddr,
			"--listen-peer-urls=http://" + peerAddr, "--initial-advertise-peer-urls=http://" + peerAddr,
		}
	}

	begun := time.Now()
	for i := range 3 {
		t.argv[i] = append(t.argv[i], "--initial-cluster="+strings.Join(members, ","))
		t.launch(i)
	}
	for i := range 3 {
		t.awaitStatus(i)
	}
	return t, time.Since(begun)
}

func (t *etcdTrio) launch(member int) {
	t.processes[member], _ = t.b.launchPeer(nil, t.argv[member]...)
}

// awaitStatus waits until a member knows a leader, and reports whether that is the member itself.
func (t *etcdTrio) awaitStatus(member int) (leads bool) {
	knowsLeader := func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()

		a, err := t.clients[member].Try(ctx, "POST", "/v3/maintenance/status", "{}")
		leads = a.Str("leader") == a.Str("header.member_id")
		return err == nil && a.Str("leader") != ""
	}

	if !harness.Poll(time.Minute, 20*time.Millisecond, knowsLeader) {
		t.b.stage.Fatalf("member %d of etcd has no leader", member)
	}
	return leads
}

func (t *etcdTrio) leader() int {
	leader := -1
	found := func() bool {
		leader = slices.IndexFunc([]int{0, 1, 2}, t.awaitStatus)
		return leader >= 0
	}

	if !harness.Poll(time.Minute, 20*time.Millisecond, found) {
		t.b.stage.Fatal("no member of etcd leads")
	}
	return leader
}

func (t *etcdTrio) pids() (pids []int) {
	for _, cmd := range t.processes {
		pids = append(pids, cmd.Process.Pid)
	}
	return pids
}

func (t *etcdTrio) end(member int, signal syscall.Signal) {
	t.b.check(t.processes[member].Process.Signal(signal))
	_ = t.processes[member].Wait() // it reports the signal
}

func (t *etcdTrio) restart(member int) {
	t.launch(member)
	t.b.awaitWrite(t, member)
}

func (t *etcdTrio) write(ctx context.Context, member int) error {
	value := base64.StdEncoding.EncodeToString([]byte(smallValue))
	return succeeded(t.clients[member].Try(ctx, "POST", "/v3/kv/put", harness.JSON(`{"key":"a2V5","value":%q}`, value)))
}
