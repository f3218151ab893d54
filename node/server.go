package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/internal/unixsocket"
	"github.com/nexixai/agentos/tenancy"
)

// handler is an http.Handler that can be replaced while it serves: a node that waits for a cluster answers at its addresses already.
type handler struct{ atomic.Pointer[http.Handler] }

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { (*h.Load()).ServeHTTP(w, r) }

// server is one of the node's HTTP servers.
type server struct {
	http    *http.Server
	handler handler
	done    chan struct{} // closed when it has ended
}

// serveHTTP answers the callers of the API or admin listener with h, until the teardown that it pushes. It opens the listener, unless
// a handler before h has been served there.
func (n *Node) serveHTTP(ctx context.Context, name, addr string, h http.Handler) error {
	proxies, err := n.o.trustedProxies()
	if err != nil {
		return err
	}

	h = proxies.wrap(h, n.o.ClusterAdvertise)
	if n.serveAgain(name, h) {
		return nil
	}
	ln, err := n.listen(ctx, name+"-listen", addr)
	if err != nil {
		return err
	}
	if n.certs != nil {
		ln = tls.NewListener(ln, n.apiTLS())
	}
	n.serveOn(name, ln, h)
	return nil
}

// serveAgain replaces the handler of a server that exists already, and reports whether it does.
func (n *Node) serveAgain(name string, h http.Handler) bool {
	s := n.servers[name]
	if s == nil {
		return false
	}
	s.handler.Store(&h)
	n.stopServer(name, s)
	return true
}

// serveOn is like serveHTTP for a listener that is already open. If that fails on its own, the node fails.
func (n *Node) serveOn(name string, ln net.Listener, h http.Handler) {
	s := &server{done: make(chan struct{})}
	s.handler.Store(&h)
	s.http = api.HTTP(&s.handler, n.log.Named(name))
	closeUnusedOnShutdown(s.http)
	n.servers[name] = s
	go func() {
		defer close(s.done)
		if err := s.http.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			n.fail(name, err)
		}
	}()
	n.stopServer(name, s)
}

func (n *Node) stopServer(name string, s *server) {
	n.down.push(name, func(ctx context.Context) error {
		err := s.http.Shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) { // some clients always keep their connections
			n.log.Info("in-flight requests aborted during shutdown", zap.String("listener", name))
			err = nil
		}
		err = errors.Join(err, s.http.Close())
		<-s.done
		return err
	})
}

// listen opens a TCP listener whose connections count towards the node's limit. Its errors name the protocol, the address and the port.
func (n *Node) listen(ctx context.Context, setting, addr string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err == nil {
		return n.w.descriptors.inbound.Listener(l), nil
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, &FieldError{setting, fmt.Sprintf("tcp %s is already in use", addr), "stop the other process, " +
			"or use a different address"}
	}
	return nil, &FieldError{setting, fmt.Sprintf("listen on tcp %s: %v", addr, err), ""}
}

// adminHandler serves the admin listener: /metrics, /debug/pprof/, and, through calls, the admin API and health checks.
func (n *Node) adminHandler(calls http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metric.Handler(n.w.metrics.Registry))
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	mux.Handle("/", calls)
	return mux
}

// serveMetrics serves the metrics alone, if the settings say where. The admin listener isn't for other machines: it has profiles and admin calls.
func (n *Node) serveMetrics(ctx context.Context) error {
	if n.o.MetricsListen == "" {
		return nil
	}
	ln, err := n.listen(ctx, "metrics-listen", n.o.MetricsListen)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metric.Handler(n.w.metrics.Registry))
	n.serveOn("metrics", ln, mux)
	return nil
}

// SocketName is the name of the socket in a data directory, at which its owner reaches the running node without a key or a certificate.
const SocketName = "admin.sock"

// serveSocket answers at the socket in the data directory. A file system without sockets doesn't stop the node, which works without.
func (n *Node) serveSocket(ctx context.Context, h http.Handler) {
	if n.serveAgain("socket", h) {
		return
	}
	name := filepath.Join(n.dir.Path, SocketName)
	ln, err := unixsocket.Listen(ctx, name)
	if err != nil {
		n.log.Warn("failed to open admin socket; admin key recovery is unavailable on this node",
			zap.String("file", name), zap.Error(err))
		return
	}
	n.serveOn("socket", n.w.descriptors.inbound.Listener(ln), h)
}

// recoverAdmin issues a platform administrator's key to the owner of the data directory.
func (n *Node) recoverAdmin(ctx context.Context, correlationID string, revokeOthers bool) (*tenancy.Recovered, uint64, error) {
	home := SampleTenants()[0]
	if n.o.Mode == Prod {
		home = platformTenant()
	}
	by := tenancy.By{Principal: "operator/" + n.dir.id.StackID, CorrelationID: correlationID}
	r, index, err := n.w.directory.Recover(ctx, by, home, PlatformAdminID, revokeOthers)
	if err == nil {
		n.log.Warn("emergency platform administrator key issued through the admin socket",
			zap.String("key_id", r.Key.ID), zap.Int("revoked", len(r.Revoked)))
	}
	return r, index, err
}

// platformTenant returns the home tenant of the platform administrators in prod.
func platformTenant() tenancy.TenantCreate {
	home := tenancy.TenantCreate{ID: PlatformTenantID}
	home.Name, home.PlanTier = tenancy.Some("Platform"), tenancy.Some("standard")
	return home
}
