package tunnel_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/tunnel"
)

// echoes checks that a stream carries more than its window.
func echoes(t *testing.T, conn net.Conn) {
	t.Helper()
	sent := bytes.Repeat([]byte("0123456789"), 60_000)
	go func() { _, _ = conn.Write(sent) }()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("the echo differs (%v)", err)
	}
}

// Two partners with the same address and node names are told apart, by the member that holds their
// tunnels and by those that borrow. Suspending one leaves the other alone.
func TestOpen(t *testing.T) {
	t.Parallel()
	hub, repairer, garage := newOrg(t, "hub"), newOrg(t, "repairer"), newOrg(t, "garage")
	members := hub.members(t, 3)
	if _, err := members[0].Open(t.Context(), "repairer"); err == nil || !strings.Contains(err.Error(), "no tunnel is open") {
		t.Errorf("without a tunnel: %v", err)
	}
	for _, partner := range []*org{repairer, garage} {
		partner.pair(hub, members[0].address())
		partner.dialOut(t, partner.Node("agentos-0"), partner.name[0], nil)
	}
	streams := make(map[string][]net.Conn)
	for _, m := range members {
		await(t, "the announcement of both tunnels", func() bool { return m.opened.Load() >= 2 })
		for _, name := range []string{"repairer", "garage"} {
			conn, greeting := m.open(t, name)
			if greeting != name[0] {
				t.Errorf("a stream to %s leads to %c", name, greeting)
			}
			streams[name] = append(streams[name], conn)
		}
	}
	hub.set(repairer, registry.PeeringSuspended)
	for i := range members {
		if _, err := streams["repairer"][i].Read(make([]byte, 1)); err == nil {
			t.Error("a stream of a suspended peering is open")
		}
		echoes(t, streams["garage"][i])
		_ = streams["garage"][i].Close()
	}
	hub.set(repairer, registry.PeeringActive)
	conn, _ := members[2].open(t, "repairer")
	_ = conn.Close()
}

// Streams reach all nodes of a peer, except one that is stopping.
func TestOpen_AllNodes(t *testing.T) {
	t.Parallel()
	hub, repairer := newOrg(t, "hub"), newOrg(t, "repairer")
	m := hub.members(t, 1)[0]
	repairer.pair(hub, m.address())
	stopping := repairer.dialOut(t, repairer.Node("agentos-0"), 0, nil)
	repairer.dialOut(t, repairer.Node("agentos-1"), 1, nil)
	meet := func(count int) (met [2]int) {
		for range count {
			conn, node := m.open(t, "repairer")
			_ = conn.Close()
			met[node]++
		}
		return met
	}
	await(t, "both nodes", func() bool { met := meet(10); return met[0] > 0 && met[1] > 0 })
	stopping.Drain()
	await(t, "only the other node", func() bool { return meet(50)[0] == 0 })
}

// A tunnel is replaced after a renewal, before it is full, and when its member stops. Open streams
// survive the first two.
func TestReplacement(t *testing.T) {
	t.Parallel()
	hub, repairer := newOrg(t, "hub"), newOrg(t, "repairer")
	members, credentials := hub.members(t, 2), repairer.Node("agentos-0")
	m := members[0]
	repairer.pair(hub, m.address())
	repairer.dialOut(t, credentials, 0, nil)
	old, _ := m.open(t, "repairer")

	cert, key := repairer.Issue(repairer.ID(trust.Node, "agentos-0"), time.Now(), time.Hour)
	if err := credentials.Replace(cert, key, repairer.CA.CertificatePEM()); err != nil {
		t.Fatal(err)
	}
	await(t, "a second tunnel", func() bool { return m.Tunnels("repairer") == 2 })
	echoes(t, old)
	_ = old.Close()
	await(t, "the end of the first tunnel", func() bool { return m.Tunnels("repairer") == 1 })

	streams := make([]net.Conn, tunnel.MaxStreams+10)
	for i := range streams {
		streams[i], _ = m.open(t, "repairer")
	}
	echoes(t, streams[0])
	if n := m.Tunnels("repairer"); n < 2 {
		t.Errorf("%d streams in %d tunnel", len(streams), n)
	}

	repairer.set(hub, registry.PeeringActive, m.address(), members[1].address())
	m.stop()
	if _, err := streams[0].Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a read after the end of the tunnel: %v", err)
	}
	await(t, "a tunnel at the other member", func() bool { return members[1].Tunnels("repairer") == 1 })
}

// A restored copy of either cluster gets no tunnel, nor does a peer beyond its limit.
func TestRefusals(t *testing.T) {
	t.Parallel()
	hub, repairer := newOrg(t, "hub"), newOrg(t, "repairer")
	m := hub.members(t, 1)[0]
	repairer.pair(hub)
	for _, ids := range [][2]string{{"clu_restored", "clu_hub"}, {"clu_repairer", "clu_restored"}} {
		if _, refused := repairer.hello(t, m, ids[0], ids[1]); !strings.Contains(refused, "clu_restored") {
			t.Errorf("from %s to %s: refused with %q", ids[0], ids[1], refused)
		}
	}
	for i := range tunnel.MaxTunnels + 1 {
		conn, refused := repairer.hello(t, m, "clu_repairer", "clu_hub")
		if strings.Contains(refused, "64") != (i == tunnel.MaxTunnels) {
			t.Fatalf("tunnel %d: refused with %q", i+1, refused)
		}
		if refused == "" {
			confirm(t, conn)
		}
	}
}

// confirm runs yamux on a tunnel and accepts its control stream, without which it would time out.
func confirm(t *testing.T, conn net.Conn) *yamux.Session {
	t.Helper()
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	session, err := yamux.Client(conn, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = session.Close() })
	if _, err := session.AcceptStream(); err != nil {
		t.Fatal(err)
	}
	return session
}

// A stream behaves like TCP even if the other end never answers, and the reachable side accepts none.
func TestStream(t *testing.T) {
	t.Parallel()
	hub, repairer := newOrg(t, "hub"), newOrg(t, "repairer")
	m := hub.members(t, 1)[0]
	repairer.pair(hub)
	conn, _ := repairer.hello(t, m, "clu_repairer", "clu_hub")
	session := confirm(t, conn)
	await(t, "the tunnel", func() bool { return m.Tunnels("repairer") == 1 })
	stream, err := m.Open(t.Context(), "repairer")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := session.AcceptStream(); err != nil {
		t.Fatal(err)
	}
	_ = stream.SetReadDeadline(time.Unix(1, 0))
	if _, err := stream.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read after the deadline: %v", err)
	}
	_ = stream.SetReadDeadline(time.Time{})
	go stream.Close()
	if _, err := stream.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read during Close: %v", err)
	}
	_, _ = session.OpenStream()
	await(t, "the end of a tunnel whose peer opens streams", session.IsClosed)
}

// A listener of an earlier release chooses HTTP, and the log says what that means.
func TestReleasedPeer(t *testing.T) {
	t.Parallel()
	hub, repairer := newOrg(t, "hub"), newOrg(t, "repairer")
	ln := listener.New(listener.Options{Listener: listen(t), Name: "released", TLS: hub.Node("stk_a").FederationServer(hub.bundle)})
	defer ln.Close()
	repairer.pair(hub, ln.Addr().String())
	core, logs := observer.New(zap.WarnLevel)
	repairer.dialOut(t, repairer.Node("agentos-0"), 0, zap.New(core))
	await(t, "a warning", func() bool { return logs.Len() > 0 })
	if reason, _ := logs.All()[0].ContextMap()["reason"].(string); !strings.Contains(reason, "does not support tunnels") {
		t.Errorf("reason %q", reason)
	}
}

// The first message of a tunnel never makes the reader consume more than its limit.
func FuzzHello(f *testing.F) {
	f.Add([]byte("\x00\x02{}"))
	f.Add([]byte("\x00\x15{\"from_cluster_id\":1}"))
	f.Add(append([]byte("\xff\xff"), make([]byte, 1<<16)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		_ = tunnel.ReadHello(r)
		if read := len(data) - r.Len(); read > 2+1024 {
			t.Errorf("read %d bytes", read)
		}
	})
}
