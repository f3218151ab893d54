package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// create measures the latency of a durable create, up to its 201 response, for a single caller.
func (b *bench) create() {
	var sync, echo, alone, ours []float64
	for range b.rounds {
		d := b.fdatasync(b.node.Node().DataDir)
		e := b.load(b.echoOrder(1))
		a := b.load(b.runsOrder("alone", "hello", 1))
		o := b.load(b.runsOrder("post", "hello", 1))
		b.drained()
		sync, echo = append(sync, ms(d)), append(echo, ms(median(e.Took)))
		alone, ours = append(alone, ms(median(a.Took))), append(ours, ms(median(o.Took)))
	}
	b.table.add("fdatasync of 1 KiB, p50", "ms", sync, nil, "")
	b.table.add("echo POST, c=1, p50", "ms", echo, nil, "")
	both := make([]float64, len(sync))
	for i := range both {
		both[i] = sync[i] + echo[i]
	}
	b.table.add("create, c=1, node else idle, p50", "ms", alone, both, "fdatasync + echo")
	b.table.add("create, c=1, back to back, p50", "ms", ours, both, "fdatasync + echo")
}

// createMany measures creates per second with 64 callers, while the created runs are being executed.
func (b *bench) createMany() {
	var echo, ours []float64
	for range b.rounds {
		e := b.load(b.echoOrder(64))
		o := b.load(b.runsOrder("post", "hello", 64))
		b.drained()
		echo, ours = append(echo, rate(e)), append(ours, rate(o))
	}
	b.table.add("echo POST, c=64", "1/s", echo, nil, "")
	b.table.add("creates, c=64", "1/s", ours, echo, "echo")
}

const threeSteps = "/call tool.echo {}" // model, tool, model

func (b *bench) complete() {
	var rates, p50 []float64
	for range b.rounds {
		o := b.load(b.runsOrder("runs", threeSteps, 1))
		rates, p50 = append(rates, rate(o)), append(p50, ms(median(o.Took)))
	}
	b.table.add("three-step runs to their final event, c=1", "1/s", rates, nil, "")
	b.table.add("three-step run, c=1, p50", "ms", p50, nil, "")
}

func (b *bench) completeMany() {
	var echo, rates, p50, p99 []float64
	for range b.rounds {
		e := b.load(b.echoOrder(64))
		o := b.load(b.runsOrder("runs", threeSteps, 64))
		echo, rates = append(echo, rate(e)), append(rates, rate(o))
		p50, p99 = append(p50, ms(median(o.Took))), append(p99, ms(quantile(o.Took, 0.99)))
	}
	b.table.add("three-step runs to their final event, c=64", "1/s", rates, echo, "echo")
	b.table.add("three-step run, c=64, p50", "ms", p50, nil, "")
	b.table.add("three-step run, c=64, p99", "ms", p99, nil, "")
}

// fanOut measures how many frames per second of one run's log are delivered to many watchers, from the first new frame to the
// last.
func (b *bench) fanOut() {
	const calls = 60
	var bare, ours []float64
	for range b.rounds {
		body, _ := json.Marshal(harness.Body("/wait 6s\n"+strings.Repeat("/call tool.echo {}\n", calls)+"/say done", map[string]any{
			"run_options": map[string]any{"max_steps": 4 * calls},
		}))
		a := b.tenant.Want(b.stage, 201, "POST", "/v1/agents/"+b.tenant.Agent+"/runs", body)
		id := a.Str("run.run_id")
		o := b.load(order{Do: "fan", Addr: b.tenant.Addr(), Path: "/v1/runs/" + id + "/events", Key: b.tenant.Key, Connections: b.watchers})
		frames := o.Count / b.watchers
		hub := harness.NewClient("http://"+b.bare, "")
		hub.Want(b.stage, 204, "POST", "/hub?reset=1", []byte("{}"))
		y := b.load(order{
			Do: "fan", Addr: b.bare, Path: "/hub", Body: strings.Repeat("x", 600), Connections: b.watchers, Publish: frames, Frames: frames,
		})
		ours, bare = append(ours, rate(o)), append(bare, rate(y))
	}
	b.table.add(fmt.Sprintf("bare hub: frames to %d watchers", b.watchers), "1/s", bare, nil, "")
	b.table.add(fmt.Sprintf("a live run: frames to %d watchers", b.watchers), "1/s", ours, bare, "bare hub")
}

// idleStreams measures the node's memory per watcher of an idle run. Each round has new processes:
// a used heap hides the growth, and abandoned streams count towards the tenant's limit for a while.
func (b *bench) idleStreams() {
	var bare, ours []float64
	for range min(b.rounds, 3) {
		addr, pid := b.serve("baseline")
		harness.NewClient("http://"+addr, "").Want(b.stage, 204, "POST", "/hub?reset=1", []byte("{}"))
		bare = append(bare, b.hold(pid, order{Do: "idle", Addr: addr, Path: "/hub", Connections: b.idle}))

		s := b.newSubject("", 1)
		events := "/v1/runs/" + s.tenant.Create(b.stage, "/wait 30m", nil) + "/events"
		streams := order{Do: "idle", Addr: s.tenant.Addr(), Path: events, Key: s.tenant.Key, Connections: b.idle}
		ours = append(ours, b.hold(s.Nodes[0].Pid(), streams))
		s.Nodes[0].Kill(b.stage)
	}
	b.table.add("bare hub: memory of an idle stream", "KiB", bare, nil, "")
	b.table.add("memory of an idle stream", "KiB", ours, bare, "bare hub")
}

// restart measures the time from the start of the process with an existing data directory until it is ready, and its memory
// when idle.
func (b *bench) restart() {
	argv, env := b.node.CommandLine(b.stage)
	b.node.Kill(b.stage)
	var starter harness.Starter
	var took, rest []float64
	for range b.rounds {
		begun := time.Now()
		p := starter.Launch(b.stage, b.node.Dir, env, argv)
		if err := harness.AwaitReady(b.node.Node().APIURL, time.Minute); err != nil {
			b.stage.Fatalf("%v\n%s", err, p.Output())
		}
		took = append(took, ms(time.Since(begun)))
		settle := time.NewTimer(5 * time.Second)
		<-settle.C
		rss, err := harness.RSS(p.Pid())
		b.check(err)
		rest = append(rest, float64(rss)/(1<<20))
		p.Signal(b.stage, syscall.SIGKILL)
		p.Wait(b.stage, time.Minute)
	}
	b.table.add("restart after kill -9, to ready", "ms", took, nil, "")
	b.table.add("resident memory 5 s after the restart", "MiB", rest, nil, "")
	b.node.Up(b.stage)
	b.tenant.Client = b.node.Client(b.tenant.Key)
}
