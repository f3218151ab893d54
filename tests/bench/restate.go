package main

import (
	"path/filepath"
	"runtime"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// restateServer is a Restate server with default settings, and the process that runs its handlers.
type restateServer struct {
	ingress string
	pids    []int
	stop    func()
}

// startRestate starts a server with the handlers of restate.mjs. Its handler forward calls the ingress at next.
func (b *bench) startRestate(next string) *restateServer {
	service, port := b.freeAddress()
	handlers, stopHandlers := b.launchPeer([]string{"RESTATE_LOGGING=ERROR"},
		"node", filepath.Join(b.peerDir, "restate.mjs"), port, b.modelServer(), next)
	b.awaitPeer(handlers, service)

	ingress, _ := b.freeAddress()
	admin, _ := b.freeAddress()
	fabric, _ := b.freeAddress()
	env := []string{
		"RESTATE_DISABLE_TELEMETRY=true", "RESTATE_LOG_FILTER=warn", "RESTATE_BIND_ADDRESS=" + fabric,
		"RESTATE_INGRESS__BIND_ADDRESS=" + ingress, "RESTATE_ADMIN__BIND_ADDRESS=" + admin,
	}
	arch := map[string]string{"amd64": "x64", "arm64": "arm64"}[runtime.GOARCH]
	server, stopServer := b.launchPeer(env,
		filepath.Join(b.peerDir, "node_modules/@restatedev/restate-server-linux-"+arch, "bin/restate-server"))
	b.awaitPeer(server, ingress)

	client := harness.NewClient("http://"+admin, "")
	defer client.Close()
	client.Want(b.stage, 201, "POST", "/deployments", harness.JSON(`{"uri":"http://%s"}`, service))

	stop := func() {
		stopServer()
		stopHandlers()
	}
	return &restateServer{ingress: ingress, pids: []int{handlers.Process.Pid, server.Process.Pid}, stop: stop}
}

// restateParties starts two servers. A handler at the first calls the second's ingress with an idempotency key.
func (b *bench) restateParties() (_ *parties, stop func()) {
	second := b.startRestate("")
	first := b.startRestate(second.ingress)

	p := &parties{
		name: "Restate", pids: append(first.pids, second.pids...), settle: time.Second,
		order: func(j job) order {
			body := harness.JSON(`{"text":%q,"model":%q}`, j.text(), j.model)
			return order{Do: "chat", Addr: first.ingress, Path: "/agent/forward", Body: string(body)}
		},
	}
	return p, func() {
		first.stop()
		second.stop()
	}
}
