// Package attention collects the warnings about a cluster, its models, its backups and its peers,
// so that the console's overview and "agentos status" show the same warnings.
package attention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// A Warning is something that needs attention.
type Warning struct {
	// Topic is cluster, backends, backups, peers or deletions.
	Topic string
	Text  string
	// Fault says that something doesn't work now.
	Fault bool
}

// A Reader is whoever gets the warnings.
type Reader struct {
	API *client.Client
	// May reports whether the reader has a scope, and AdminAPI whether API reaches /v1/admin.
	May      func(scope string) bool
	AdminAPI bool
	// MaxNodes ends the reading of nodes, and of peerings, at the page that reaches this count.
	// Zero reads all pages.
	MaxNodes int
}

// hasEnough reports whether a count of nodes or peerings has reached MaxNodes.
func (r Reader) hasEnough(count int) bool { return r.MaxNodes > 0 && count >= r.MaxNodes }

// views reports whether the reader may read about the whole cluster.
func (r Reader) views() bool { return r.May("platform:read") || r.May("platform:admin") }

func (r Reader) isOperator() bool { return r.AdminAPI && r.views() }

// A Report has all warnings that a reader may see.
type Report struct {
	Warnings []Warning
	// Ready and Cluster are nil if they weren't read.
	Ready   *client.Readiness
	Cluster *client.Cluster
}

// HasFault reports whether something doesn't work in one of the topics.
func (r *Report) HasFault(topics ...string) bool {
	return slices.ContainsFunc(r.Warnings, func(w Warning) bool { return w.Fault && slices.Contains(topics, w.Topic) })
}

// Read returns the warnings of all topics. A topic that can't be read has a warning that says so.
func Read(ctx context.Context, r Reader) *Report {
	report := new(Report)
	operator := r.isOperator()
	tenantAdmin := r.AdminAPI && r.May("tenants:admin")

	topics := []struct {
		name    string
		visible bool
		read    func(context.Context, Reader) ([]Warning, error)
	}{
		{"cluster", operator, report.readCluster},
		{"backends", operator || tenantAdmin, readBackends},
		{"backups", operator, readBackups},
		{"peers", r.May("peers:read"), readPeers},
		{"deletions", r.May("tenants:admin"), readDeletions},
	}

	report.Ready, _ = r.API.Ready(ctx) // the callers report a node that doesn't respond
	found := make([][]Warning, len(topics))
	var reading sync.WaitGroup
	for i, topic := range topics {
		if !topic.visible {
			continue
		}

		reading.Go(func() {
			warnings, err := topic.read(ctx, r)
			if err != nil && !isHidden(err) {
				warnings = append(warnings,
					warn(topic.name, "Failed to check the %s: %s", topic.name, fault.Of(err).Message))
			}
			found[i] = warnings
		})
	}
	reading.Wait()

	report.Warnings = slices.Concat(found...)
	return report
}

// isHidden reports whether an error says that the reader, or this listener, doesn't get a topic.
func isHidden(err error) bool { return fault.Is(err, fault.Forbidden) || fault.Is(err, fault.NotFound) }

func warn(topic, format string, args ...any) Warning {
	return Warning{Topic: topic, Text: fmt.Sprintf(format, args...)}
}

func fail(topic, format string, args ...any) Warning {
	return Warning{Topic: topic, Text: fmt.Sprintf(format, args...), Fault: true}
}

func readBackends(ctx context.Context, r Reader) (warnings []Warning, err error) {
	for b, err := range r.API.BriefBackends().All(ctx) {
		switch {
		case err != nil:
			return warnings, err
		case !b.Healthy:
			warnings = append(warnings, fail("backends", "The model backend %s is unhealthy: %s", b.Name, b.Reason))
		case b.Reason != "":
			warnings = append(warnings, warn("backends", "The model backend %s: %s", b.Name, b.Reason))
		}
	}
	return warnings, nil
}

// readDeletions returns one warning for each buyer whose deletion requests wait for a decision.
func readDeletions(ctx context.Context, r Reader) (warnings []Warning, err error) {
	waiting := map[string]int{}
	for d, err := range r.API.RunDeletions().All(ctx) {
		if err != nil {
			return nil, err
		}
		if d.Status == "waiting" {
			waiting[d.Buyer]++
		}
	}

	for _, buyer := range slices.Sorted(maps.Keys(waiting)) {
		warnings = append(warnings, warn("deletions",
			"Deletion requests of %s wait for your decision (%d); review them with 'agentos runs delete --buyer %[1]s'.",
			buyer, waiting[buyer]))
	}
	return warnings, nil
}

func readBackups(ctx context.Context, r Reader) ([]Warning, error) {
	page, err := r.API.BackupTargets().Page(ctx, "", client.MaxLimit)
	if err != nil {
		return nil, err
	}
	return OfBackups(page.Items), nil
}

// OfBackups returns the warnings about a cluster's backup targets. Paused targets are reported
// among the cluster's own warnings.
func OfBackups(targets []client.BackupTarget) (warnings []Warning) {
	if len(targets) == 0 {
		return []Warning{warn("backups", "The cluster has no backup target, so it writes no scheduled backups.")}
	}

	for _, t := range targets {
		if t.LastFailure != nil && !t.Paused {
			warnings = append(warnings, fail("backups", "Backups to %s fail: %s", t.Name, t.LastFailure.Reason))
		}
	}
	return warnings
}
