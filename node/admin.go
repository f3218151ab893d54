package node

import (
	"context"
	"net/http"
	"net/http/pprof"

	"github.com/nexixai/agentos/internal/metric"
)

// adminHandler serves the admin listener: /metrics, /debug/pprof/, and, through calls, the admin API and health checks.
func (n *Node) adminHandler(calls http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metric.Handler(n.w.metrics.registry))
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
	mux.Handle("GET /metrics", metric.Handler(n.w.metrics.registry))
	n.serveOn("metrics", ln, mux)
	return nil
}
