package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/node"
)

// Report describes what an action did and found. It contains no secrets.
type Report struct {
	Action     string    `json:"action"`
	Result     string    `json:"result"` // ok or failed
	StartedAt  time.Time `json:"started_at"`
	EndedAt    time.Time `json:"ended_at"`
	DurationMS int64     `json:"duration_ms"`

	Host     Host       `json:"host"`
	Build    node.Build `json:"build"`
	Mode     string     `json:"mode"`
	StateDir string     `json:"state_dir"`

	Ports  []Port        `json:"ports"`
	Nodes  []NodeStatus  `json:"nodes"`
	Phases []PhaseResult `json:"phases"`
	Checks []Check       `json:"checks"`
	Smoke  []Check       `json:"smoke_tests"`
	Facts
	Removed  []string `json:"removed,omitempty"`
	Error    string   `json:"error,omitempty"`
	LastLog  []string `json:"last_log_lines,omitempty"`
	Remedies []string `json:"remediation"`

	// Files are the paths of the report itself; write sets them.
	Files []string `json:"files"`
}

// Host describes the machine.
type Host struct {
	Hostname  string     `json:"hostname"`
	OS        string     `json:"os"`
	Arch      string     `json:"arch"`
	CPUs      int        `json:"cpus"`
	DiskFree  node.Bytes `json:"disk_free_bytes"`
	GoVersion string     `json:"go_version"`
}

// Port is an address that a node listens on.
type Port struct {
	StackID  string `json:"stack_id"`
	Listener string `json:"listener"`
	Protocol string `json:"protocol"`
	Address  string `json:"address"`
	State    string `json:"state"` // free, ours, or taken by another, at the time of the check
}

// Check is the result of a health check or smoke test.
type Check struct {
	Name       string `json:"name"`
	OK         bool   `json:"ok"`
	Skipped    bool   `json:"skipped,omitempty"` // it could not be tried; this does not indicate a fault
	Detail     string `json:"detail"`
	DurationMS int64  `json:"duration_ms"`
}

func (f *Fleet) newReport(action string) *Report {
	r := &Report{
		Action: action, Result: "ok", StartedAt: time.Now().UTC(), Build: f.o.Build, StateDir: f.o.StateDir,
		Host:  Host{OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), GoVersion: runtime.Version()},
		Ports: []Port{}, Nodes: []NodeStatus{}, Phases: []PhaseResult{}, Checks: []Check{}, Smoke: []Check{}, Facts: noFacts(),
		Remedies: []string{}, Files: []string{},
	}
	r.Host.Hostname, _ = os.Hostname()
	r.Host.DiskFree, _ = freeSpace(filepath.Dir(f.o.StateDir))
	return r
}

// finish completes the report with the outcome of the action and writes it. It returns err, joined with any error of writing.
func (f *Fleet) finish(r *Report, err error) error {
	r.EndedAt = time.Now().UTC()
	r.DurationMS = r.EndedAt.Sub(r.StartedAt).Milliseconds()
	if f.plan != nil {
		r.Mode = string(f.plan.Mode)
	}
	if err != nil {
		r.Result, r.Error = "failed", err.Error()
		if failed, ok := errors.AsType[*FailedError](err); ok {
			r.LastLog = failed.Log
			r.Remedies = append(r.Remedies, failed.Next)
		}
	}
	err = errors.Join(err, f.write(r))
	if r.Action == "validate" || f.plan == nil || f.unreadable != nil { // nothing has changed, or the state is unknown
		return err
	}
	if _, statErr := os.Stat(f.path(accessName)); statErr == nil { // it lists the reports, including this one
		err = errors.Join(err, f.saveAccess())
	}
	return err
}

// write writes the report to the report directory, as Markdown and as JSON. No two reports share a name.
func (f *Fleet) write(r *Report) error {
	if err := durable.MkdirAll(f.o.ReportDir, 0o755); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	for at := r.EndedAt; ; at = at.Add(time.Second) {
		base := filepath.Join(f.o.ReportDir, r.Action+"-"+at.Format("20060102-150405"))
		err := durable.WriteNew(base+".json", nil, 0o644) // claims the name, which the report lists
		if errors.Is(err, os.ErrExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("report: %w", err)
		}
		r.Files = []string{base + ".md", base + ".json"}
		if r.Access != nil {
			r.Access.Reports = f.reports()
		}
		text, err := json.MarshalIndent(r, "", "  ")
		if err == nil {
			err = durable.Write(base+".json", append(text, '\n'), 0o644)
		}
		if err != nil {
			return fmt.Errorf("report: %w", err)
		}
		if err := durable.Write(base+".md", []byte(r.markdown()), 0o644); err != nil {
			return fmt.Errorf("report: %w", err)
		}
		return nil
	}
}

// reports lists the newest reports, up to 20, oldest first.
func (f *Fleet) reports() []string {
	names, _ := filepath.Glob(filepath.Join(f.o.ReportDir, "*-[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]-[0-9][0-9][0-9][0-9][0-9][0-9].json"))
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(timeOf(a), timeOf(b)) })
	if names == nil {
		names = []string{}
	}
	const most = 20
	return names[max(0, len(names)-most):]
}

func timeOf(name string) string {
	base := strings.TrimSuffix(filepath.Base(name), ".json")
	return base[max(0, len(base)-15):]
}

// describe completes the report.
func (f *Fleet) describe(ctx context.Context, p *phase) error {
	p.Total = 2
	r := p.r
	f.addNodes(ctx, r)
	p.step("%d node(s), %d health check(s), %d smoke test(s)", len(r.Nodes), len(r.Checks), len(r.Smoke))
	facts, err := f.facts(ctx)
	if err != nil {
		return err
	}
	r.Facts = *facts
	p.step("%d tenant(s) and their quotas, %d agent(s), %d peering(s), %d route(s)", len(r.Tenants), len(r.Agents), len(r.Peerings), len(r.Routes))
	return nil
}
