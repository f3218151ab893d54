package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// forResult turns an order for followed runs into one for their results.
func forResult(o order) order {
	o.Do, o.Headers = "result", o.Headers+"\r\nPrefer: wait=60"
	return o
}

// result measures a run whose caller only wants the result. A build that ignores Prefer needs the events.
func (l *loader) result(c *conn) (time.Duration, error) {
	begun := time.Now()
	status, body, err := c.do("POST", l.Path, l.Key, l.saltedBody())
	switch {
	case err != nil:
	case status != 201:
		err = fmt.Errorf("create: status %d: %s", status, body)
	case !bytes.Contains(body, []byte(`"status":"completed"`)):
		_, err = c.follow(l.Watch+field(body, `"run_id":"`)+"/events", l.Key, nil)
	}
	return time.Since(begun), err
}

// resultRuns is threeStepRuns for callers that wait in their create request, as those of the peers do.
func (b *bench) resultRuns() {
	peers, stop := b.workflowPeers(64)
	defer stop()
	b.alternate("three steps over HTTP, result only, c=64", ".result", 1, peers, func(s *subject) order {
		return forResult(s.runs(b, threeModel, 64))
	})
}

func (b *bench) routedRuns() {
	b.routed("events followed", ".followed.", func(o order) order { return o })
	b.routed("result only", ".waited.", forResult)
}

// routed measures forwarded runs with their receipts, alternating between builds with new stores. The
// first round opens the connections, and is discarded.
func (b *bench) routed(name, profile string, shape func(order) order) {
	var pairs []*two
	for _, build := range b.builds() {
		t := b.startTwoOf(b.binaryOf(build), nil, nil)
		defer t.acme.Nodes[0].Kill(b.stage)
		defer t.globex.Nodes[0].Kill(b.stage)
		t.pair(b, "")
		t.withLines(b, shape(t.routed(b)))
		pairs = append(pairs, t)
	}
	var rates, cpu series
	for round := range b.rounds {
		for turn := range pairs {
			i := (turn + round) % len(pairs) // neither always follows the other
			perSecond, cost := pairs[i].withLines(b, shape(pairs[i].routed(b)))
			rates[i], cpu[i] = append(rates[i], perSecond), append(cpu[i], cost)
		}
	}
	b.addSeries("forwarded, "+name+", c=64: runs", "1/s", rates)
	b.addSeries("forwarded, "+name+", c=64: CPU per run, both nodes", "ms", cpu)
	b.compareCPU("forwarded, "+name+", c=64: CPU per run", func(build int) float64 {
		_, cost := pairs[build].withLines(b, shape(pairs[build].routed(b)))
		return cost
	})
	if b.profile == "" {
		return
	}
	for i, t := range pairs {
		for _, c := range []*harness.Cluster{t.acme, t.globex} {
			suffix := profile + c.Organization
			if i > 0 {
				suffix += ".base"
			}
			b.writeProfile(suffix, c.Nodes[0].AdminURL(), shape(t.routed(b)))
		}
	}
}

// storedResponses measures stored responses of 93 KB, alternating between builds with new stores.
func (b *bench) storedResponses() {
	calls := func(s *subject) order {
		o := b.chatOrder(s.tenant.Addr(), s.tenant.Key, "fake/"+chatModel, 93)
		var request chatCompletion
		b.check(json.Unmarshal([]byte(o.Body), &request))
		o.Path, o.Body = "/v1/responses", request.asStoredResponses()
		return o
	}
	var subjects []*subject
	for _, build := range b.builds() {
		s := b.newSubject(build, 1)
		defer s.Nodes[0].Kill(b.stage)
		subjects = append(subjects, s)
	}
	var cpu series
	for range b.rounds {
		for i, s := range subjects {
			_, each := b.costing(calls(s), s.pids()...)
			cpu[i] = append(cpu[i], each)
		}
	}
	b.addSeries("stored response of 93 KB, c=16: CPU", "ms", cpu)
	if s := subjects[0]; b.profile != "" {
		b.writeProfile(".stored", s.Nodes[0].AdminURL(), calls(s))
	}
}
