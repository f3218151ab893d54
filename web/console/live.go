package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/client"
)

const (
	// tick is how long changes are collected before they are sent to the page.
	tick = 200 * time.Millisecond
	// look is how often a silent run is looked at, since not all that it waits for is in its journal.
	look = 3 * time.Second
	// pushTimeout is how long a browser may take to accept a message.
	pushTimeout = 30 * time.Second
)

// followRun streams what happens in a run as parts of its page: items of the timeline, new or changed, the text that a model is writing, and
// what is above the timeline. The page has everything up to the event after, and from is where the items begin that were unfinished then.
func (q *request) followRun() error {
	ctx, cancel := context.WithCancel(q.r.Context())
	defer cancel()
	runID := q.r.PathValue("run_id")
	after, err := number("after", q.query("after"))
	if err != nil {
		return err
	}
	from, err := number("from", q.query("from"))
	if err != nil {
		return err
	}
	if seen, err := number("Last-Event-ID", q.r.Header.Get("Last-Event-ID")); err == nil {
		after = max(after, seen)
	}
	head, err := q.runHead(ctx, runID)
	if err != nil {
		return err
	}
	l := &live{
		q: q, runID: runID, once: q.query("once"), after: after, out: pusher{q.w, http.NewResponseController(q.w)}, texts: make(map[string]writing),
		t: timeline{keep: window, began: head.CreatedAt, at: head.Elsewhere, started: head.StartedAt != nil}, file: "run.html",
	}
	l.t.nameOf = q.liveNames(ctx, runID)
	l.t.passed = func() []client.PassedTarget {
		now, _ := q.runHead(ctx, runID) // or the page keeps what it has
		return cmp.Or(now, head).passedPeers()
	}
	if q.query("view") == "chat" {
		l.file, l.t.chat = "agent.html", runID
	}
	q.w.Header().Set("Content-Type", "text/event-stream")
	q.w.Header().Set("X-Accel-Buffering", "no") // nginx would hold messages back
	l.out.push("", "", []byte("retry: 1000\n\n"))
	frames, done := make(chan client.Frame), make(chan error, 1)
	defer func() {
		cancel()
		for range frames { // until the reader has ended
		}
	}()
	go func() {
		defer close(frames)
		done <- q.read(ctx, runID, min(from, after), frames)
	}()
	return l.run(ctx, frames, done)
}

// liveNames returns a timeline's nameOf for a run that others may still act on. It reads the run once
// for each principal.
func (q *request) liveNames(ctx context.Context, runID string) func(string) string {
	names := make(map[string]string)
	return func(principalID string) string {
		if name, known := names[principalID]; known {
			return name
		}

		r, err := q.api.GetRun(ctx, runID)
		if err != nil {
			return ""
		}
		names[principalID] = r.NameOf(principalID)
		return names[principalID]
	}
}

// read passes a run's journal on to frames, until the run has ended or an error occurs.
func (q *request) read(ctx context.Context, runID string, after uint64, frames chan<- client.Frame) error {
	for f, err := range q.api.Follow(ctx, runID, after) {
		if err != nil {
			return err
		}
		select {
		case frames <- f:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// live is one page that follows a run.
type live struct {
	q     *request
	runID string
	file  string // has the templates items and head
	once  string
	after uint64
	out   pusher
	t     timeline
	// changed are the items to send, in order, and texts what models have written in unfinished ones, by the item's id.
	changed []*item
	texts   map[string]writing
	head    []byte // as it was sent last
}

// run sends changes until the run or the connection ends. done has the reason why frames has ended: if it isn't nil, the browser
// connects again, and learns then what is wrong.
func (l *live) run(ctx context.Context, frames <-chan client.Frame, done <-chan error) error {
	silent := time.NewTicker(look)
	defer silent.Stop()
	due := time.After(0) // the run may have changed while the page was on its way
	for {
		select {
		case f, more := <-frames:
			if !more {
				err := <-done
				l.flush(ctx)
				if err == nil {
					l.out.push("end", "", []byte("-"))
				}
				return nil
			}
			l.add(&f)
			if due == nil {
				due = time.After(tick)
			}
		case <-due:
			due = nil
			if !l.flush(ctx) {
				return nil
			}
		case <-silent.C:
			if !l.out.push("", "", []byte(": \n\n")) || !l.flush(ctx) { // the comment shows when the browser has gone
				return nil
			}
		}
	}
}

// add folds a frame into the timeline, and marks what the page doesn't have yet.
func (l *live) add(f *client.Frame) {
	if f.Delta() {
		l.addDelta(f.Event)
		return
	}
	changed := l.t.add(f)
	if l.t.last <= l.after {
		return
	}
	for _, i := range changed {
		delete(l.texts, i.ID())
		if !i.due {
			i.due = true
			l.changed = append(l.changed, i)
		}
	}
	if extra := len(l.changed) - 2*window; extra > 0 {
		l.changed = append([]*item(nil), l.changed[extra:]...)
	}
}

// writing is what a model has written since the page was last updated.
type writing struct {
	ID   string `json:"id"` // of the item
	Text string `json:"text"`
	// Begins makes Text replace what the page has. A page that reconnects gets an answer from its beginning.
	Begins bool `json:"begins"`
}

func (l *live) addDelta(e *client.Event) {
	var delta struct {
		Text   string `json:"text"`
		Offset int    `json:"offset"`
	}
	if e.StepID == nil || json.Unmarshal(e.Payload, &delta) != nil {
		return
	}

	i := l.t.open[*e.StepID]
	if i == nil {
		return
	}

	w := l.texts[i.ID()]
	if delta.Offset == 0 {
		w = writing{Begins: true}
	}
	w.ID = i.ID()
	w.Text += delta.Text
	l.texts[w.ID] = w
}

// flush sends what has changed, and returns false when the browser is gone.
func (l *live) flush(ctx context.Context) bool {
	if len(l.changed) > window { // more than a page shows: it begins anew with these
		l.changed = l.changed[len(l.changed)-window:]
		l.out.push("cut", "", []byte("-"))
	}
	if len(l.changed) > 0 {
		items, err := l.q.render(l.file, "items", itemsView{RunID: l.runID, Items: l.changed})
		if err != nil {
			l.q.c.log.Error("failed to render run timeline in the console", zap.Error(err))
			return false
		}
		for _, i := range l.changed {
			i.due = false
		}
		l.changed = nil
		if !l.out.push("items", fmt.Sprint(l.t.last), items) {
			return false
		}
	}
	for id, w := range l.texts {
		w.Text = string(visible([]byte(w.Text)))
		raw, err := json.Marshal(w)
		if err != nil || !l.out.push("text", "", raw) {
			return false
		}
		delete(l.texts, id)
	}
	head, err := l.q.runHead(ctx, l.runID)
	if err != nil {
		return false
	}
	head.Once = l.once
	if !head.Final() {
		head.Took = 0 // the page counts by itself
	}
	part, err := l.q.render(l.file, "head", head)
	if err != nil || bytes.Equal(part, l.head) {
		return err == nil
	}
	l.head = part
	return l.out.push("parts", "", part)
}

// pusher writes server-sent events (WHATWG HTML, section 9.2).
type pusher struct {
	w  http.ResponseWriter
	rc *http.ResponseController
}

// push sends one event, or data as it is if the event has no name. It returns false when the browser is gone.
func (p pusher) push(event, id string, data []byte) bool {
	_ = p.rc.SetWriteDeadline(time.Now().Add(pushTimeout))
	message := data
	if event != "" {
		var b bytes.Buffer
		if id != "" {
			b.WriteString("id: " + id + "\n")
		}
		b.WriteString("event: " + event + "\n")
		for line := range bytes.SplitSeq(data, []byte("\n")) {
			b.WriteString("data: ")
			b.Write(line)
			b.WriteByte('\n')
		}
		b.WriteByte('\n')
		message = b.Bytes()
	}
	if _, err := p.w.Write(message); err != nil {
		return false
	}
	err := p.rc.Flush()
	_ = p.rc.SetWriteDeadline(time.Time{})
	return err == nil
}
