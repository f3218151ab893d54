package node

import (
	"fmt"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/trace"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/tenancy/drill"
)

// maxTraces is how many runs may wait for the collector of traces.
const maxTraces = 100_000

// openReceivers opens what outside of the cluster is told of runs.
func (n *Node) openReceivers() error {
	w, targets := &n.w, map[string]feed.Target{}
	for setting, text := range map[string]string{"otlp-headers-file": n.o.OTLPHeadersFile, "postgres-url-file": n.o.PostgresURLFile} {
		if text == "" {
			continue
		}
		if _, err := n.secretOf(setting, text); err != nil { // the receivers read them, again and again
			return err
		}
	}
	if n.o.OTLPEndpoint != "" {
		exporter, err := trace.New(trace.Options{
			Endpoint: n.o.OTLPEndpoint, HeadersFile: n.o.OTLPHeadersFile, Content: n.o.OTLPContent, Runs: w.runs.Query,
			Organization: n.o.Organization, Version: n.o.Build.Version, Outbound: n.outboundFor(drill.Feeds), Transport: w.transport,
			Logger: n.log.Named("trace"),
		})
		if err != nil {
			return fmt.Errorf("traces: %w", err)
		}
		n.down.close("traces", exporter.Close)
		targets["traces"] = feed.Target{Receiver: exporter, Max: maxTraces}
	}
	if n.o.PostgresURLFile != "" {
		targets[postgresReceiver] = n.openPostgres()
	}
	w.feed = feed.New(feed.Options{
		Store: w.store, Commands: w.commands.feed, Targets: targets, Logger: n.log.Named("feed"),
		Scan: query.ScanStored, BackfillWanted: n.cluster.membership.BackfillWanted, ContentWanted: n.contentWanted,
	})
	w.runs.Retention.AwaitArchive(w.feed.Unverified)
	n.down.close("feed", w.feed.Close)
	for name := range targets {
		w.metrics.Deliveries.Add(name, func() metric.Delivery { return w.feed.Stats(name) })
	}
	return nil
}
