package cluster_test

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

func joinSecret(t *testing.T) trust.JoinSecret {
	t.Helper()
	s, err := trust.NewJoinSecret([]string{"stk_a", "stk_b"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// waiting serves the join protocol like a node that has no cluster, and returns its address.
func waiting(t *testing.T, s trust.JoinSecret) string {
	t.Helper()
	creds, err := trust.NewWaitingCredentials("stk_a")
	if err != nil {
		t.Fatal(err)
	}
	d := open(t, creds, nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.ServeJoins(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answer, err := founder(r, s)
			if err != nil {
				f := fault.Of(err)
				w.WriteHeader(http.StatusServiceUnavailable)
				answer = map[string]any{"error": map[string]any{"code": f.Code, "message": f.Message, "details": f.Details}}
			}
			_ = json.NewEncoder(w).Encode(answer)
		}))
	}()
	t.Cleanup(func() { _ = d.Close(); <-done })
	return d.Addr()
}

func founder(r *http.Request, s trust.JoinSecret) (any, error) {
	if r.URL.Path == cluster.JoinPath {
		return nil, cluster.Uninitialized{StackID: "stk_a", ServerID: "stk_a.1"}.Refuse(r.Context(), s.Key())
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	req, err := cluster.ReadInit(body)
	if err == nil {
		err = req.Authorize(r.Context(), s.ID, s.Key())
	}
	a := &cluster.InitResponse{ClusterID: "clu_1", CAFingerprint: "f", AdminKey: "aos_x"}
	a.Sign(r.Context(), s.Key())
	return a, err
}

// between is somebody who takes the connections for addr and passes on what is said, in both directions. It returns its address.
func between(t *testing.T, addr string) string {
	t.Helper()
	creds, err := trust.NewWaitingCredentials("stk_a")
	if err != nil {
		t.Fatal(err)
	}
	conf := creds.JoinServer()
	conf.NextProtos = []string{string(cluster.Join)}
	ln, err := tls.Listen("tcp", "127.0.0.1:0", conf)
	if err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	work.Go(func() {
		for {
			caller, err := ln.Accept()
			if err != nil {
				return
			}
			work.Go(func() {
				defer caller.Close()
				on := trust.UnprovenClient()
				on.NextProtos = conf.NextProtos
				conn, err := tls.Dial("tcp", addr, on)
				if err != nil {
					return
				}
				work.Go(func() { _, _ = io.Copy(conn, caller); _ = conn.Close() })
				_, _ = io.Copy(caller, conn)
			})
		}
	})
	t.Cleanup(func() { _ = ln.Close(); work.Wait() })
	return ln.Addr().String()
}

// TestDial_Secret checks that two nodes without a CA in common believe each other by their join secret alone, and only on a direct
// connection: nobody in between can pass the proofs on and then speak for one of them.
//
// Requirements: N3, N7.
func TestDial_Secret(t *testing.T) {
	s := joinSecret(t)
	addr := waiting(t, s)
	own, _, err := trust.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	ask := func(addr string, s trust.JoinSecret) error {
		_, err := cluster.Dial(nil).RequestJoinWithSecret(t.Context(), addr, own, s, cluster.JoinRequest{Member: registry.Member{StackID: "stk_b", ServerID: "stk_b.1"}})
		return err
	}
	found := func(addr string, s trust.JoinSecret) (*cluster.InitResponse, error) {
		return cluster.Dial(nil).RequestInit(t.Context(), addr, s, cluster.InitRequest{Addresses: []string{addr}})
	}
	if w, ok := errors.AsType[*cluster.UninitializedError](ask(addr, s)); !ok || w.ServerID != "stk_a.1" || w.Initializing {
		t.Errorf("a waiting node is %+v", w)
	}
	if a, err := found(addr, s); err != nil || a.AdminKey != "aos_x" {
		t.Errorf("init: %+v, %v", a, err)
	}
	for name, c := range map[string]struct {
		addr   string
		secret trust.JoinSecret
	}{"another secret": {addr, joinSecret(t)}, "somebody in between": {between(t, addr), s}} {
		err := ask(c.addr, c.secret)
		if _, believed := errors.AsType[*cluster.UninitializedError](err); believed || !cluster.IsResponse(err) {
			t.Errorf("%s: its word that there is no cluster was believed: %v", name, err)
		}
		if a, err := found(c.addr, c.secret); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("%s: a cluster was created: %+v, %v", name, a, err)
		}
	}
	if err := ask(vacant(t), s); cluster.IsResponse(err) || !fault.Is(err, fault.Unavailable) {
		t.Errorf("nobody there: %v", err)
	}
}
