package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// These variables are set in the process that measures inside the network namespace.
const (
	envPeers = "AGENTOS_BENCH_PEERS" // the directory in which the other systems are installed
	envBase  = "AGENTOS_BENCH_BASE"  // the binary of -base
)

// isolate installs the other systems, and then runs this program again in a network namespace that has
// only loopback, so that none of them can reach anything else.
func (b *bench) isolate() {
	dir := b.stage.TempDir()
	if b.only != "cluster" { // it needs only etcd, which the machine has to have
		b.installPeers(dir)
	}

	env := []string{envPeers + "=" + dir, harness.EnvBinary + "=" + b.binaryOf("")}
	if b.base != "" {
		env = append(env, envBase+"="+b.binaryOf(b.base))
	}
	cmd := program("/proc/self/exe", os.Args[1:], env...)
	cmd.Stdout, cmd.SysProcAttr.Cloneflags = os.Stdout, syscall.CLONE_NEWNET
	if err := cmd.Run(); err != nil {
		b.stage.Fatalf("measure in a network namespace, which needs root: %v", err)
	}
}

func (b *bench) installPeers(dir string) {
	root, err := harness.Root()
	b.check(err)

	source := filepath.Join(root, "tests", "bench", "peers")
	for _, name := range []string{"package.json", "package-lock.json", "restate.mjs"} {
		text, err := os.ReadFile(filepath.Join(source, name))
		b.check(err)
		b.check(os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}

	b.command(dir, "npm", "ci", "--silent", "--ignore-scripts")
	if b.only == "across" { // it needs only Restate
		return
	}

	b.command(filepath.Join(source, "dbos"), "go", "build", "-o", filepath.Join(dir, "dbos"), ".")
	b.liteLLMProgram()
	b.command(root, "go", "mod", "download") // some measures compile tests, whose modules a build doesn't fetch
}

func (b *bench) command(dir string, argv ...string) {
	if out := harness.Command(b.stage, 10*time.Minute, dir, nil, argv...); out.Code != 0 {
		b.stage.Fatalf("%v: %s", argv, out.Stderr)
	}
}

// peer is another system under the same load as a node.
type peer struct {
	name  string
	order order
	rates []float64
}

// measurePeers adds one round to each peer.
func (b *bench) measurePeers(peers []*peer) {
	for _, p := range peers {
		p.rates = append(p.rates, rate(b.load(p.order)))
	}
}

// addPeers adds the rate of each peer, and the node's rates as a multiple of it.
func (b *bench) addPeers(name string, rates []float64, peers []*peer) {
	for _, p := range peers {
		b.table.add(fmt.Sprintf("%s (%s)", name, p.name), "1/s", p.rates, nil, "")
		b.table.add(name, "1/s", rates, p.rates, p.name)
	}
}

// warm gives the peer's compilers and connection pools one uncounted round.
func (b *bench) warm(name string, o order) *peer {
	b.load(o)
	return &peer{name: name, order: o}
}

func (b *bench) freeAddress() (addr, port string) {
	n, err := ports.Free(1)
	b.check(err)
	return "127.0.0.1:" + strconv.Itoa(n), strconv.Itoa(n)
}

// launchPeer starts a program with a clean environment, and returns it with the function that stops it.
// Its output is in the file "output" of its working directory.
func (b *bench) launchPeer(env []string, argv ...string) (cmd *exec.Cmd, stop func()) {
	home := b.stage.TempDir()
	log, err := os.Create(filepath.Join(home, "output"))
	b.check(err)
	defer log.Close()
	cmd = exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = home, log, log
	cmd.Env = append(env, "HOME="+home, "DO_NOT_TRACK=1", "NODE_ENV=production")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	b.check(cmd.Start())
	stop = sync.OnceFunc(func() {
		if cmd.ProcessState != nil { // it has ended, and its process id may be another's
			return
		}
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its workers
		_ = cmd.Wait()
	})
	b.stage.Cleanup(stop)
	return cmd, stop
}

// startPeer is launchPeer, and waits until the program listens at addr.
func (b *bench) startPeer(addr string, env []string, argv ...string) (stop func()) {
	cmd, stop := b.launchPeer(env, argv...)
	b.awaitPeer(cmd, addr)
	return stop
}

// awaitPeer waits until a launched program listens at addr.
func (b *bench) awaitPeer(cmd *exec.Cmd, addr string) {
	if !harness.Poll(2*time.Minute, 100*time.Millisecond, func() bool {
		c, err := net.Dial("tcp", addr)
		return err == nil && c.Close() == nil
	}) {
		text, _ := os.ReadFile(filepath.Join(cmd.Dir, "output"))
		b.stage.Fatalf("%s does not listen at %s:\n%s", cmd.Args[0], addr, text)
	}
}

// gatewayPeers starts the gateways of Portkey and LiteLLM, which apply no policy. peersFor returns them
// with chat calls of the given size.
func (b *bench) gatewayPeers() (peersFor func(kilobytes int) []*peer, stop func()) {
	if b.peerDir == "" {
		return func(int) []*peer { return nil }, func() {}
	}

	portkey, port := b.freeAddress()
	server := filepath.Join(b.peerDir, "node_modules/@portkey-ai/gateway/build/start-server.js")
	stopPortkey := b.startPeer(portkey, nil, "node", server, "--port="+port, "--headless")
	liteLLM, stopLiteLLM := b.startLiteLLM()

	peersFor = func(kilobytes int) []*peer {
		toPortkey := b.chatOrder(portkey, "none", chatModel, kilobytes)
		toPortkey.Headers = "\r\nx-portkey-provider: openai\r\nx-portkey-custom-host: http://" + b.modelServer() + "/v1"
		toLiteLLM := b.chatOrder(liteLLM, liteLLMKey, chatModel, kilobytes)
		return []*peer{b.warm("Portkey", toPortkey), b.warm("LiteLLM", toLiteLLM)}
	}
	return peersFor, func() {
		stopPortkey()
		stopLiteLLM()
	}
}

// workflowPeers starts Restate and DBOS on PostgreSQL, each with its default settings and a workflow of
// the same three steps. A caller waits for the workflow's result in the request that starts it.
func (b *bench) workflowPeers(connections int) (peers []*peer, stop func()) {
	if b.peerDir == "" {
		return nil, func() {}
	}
	restate := b.startRestate("")

	dbos, _ := b.freeAddress()
	url := fmt.Sprintf("postgres://agentos@127.0.0.1:%d/postgres", harness.StartPostgres(b.stage).Port)
	stopDBOS := b.startPeer(dbos, nil, filepath.Join(b.peerDir, "dbos"), dbos, b.modelServer(), url)

	at := func(addr string) order {
		return order{
			Do: "chat", Addr: addr, Path: "/agent/run", Body: `{"text":"Work through the orders."}`,
			Connections: connections, Seconds: b.seconds,
		}
	}
	peers = []*peer{b.warm("Restate", at(restate.ingress)), b.warm("DBOS", at(dbos))}
	return peers, func() {
		restate.stop()
		stopDBOS()
	}
}
