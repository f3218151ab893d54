package main

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// streamingRuns measures runs whose answers are streamed, and checks the text of each.
func (b *bench) streamingRuns() {
	const name = "streaming, c=1000"
	streams := func(s *subject) order {
		o := s.runs(b, streamModel, 1000)
		o.Do = "streams"
		o.MayLose = s.build != ""
		return o
	}
	b.alternate(name, "."+streamModel, 1, nil, streams)

	// A node's memory grows with its store, so each build gets a new node and the same number of runs.
	var whole, peak series
	for range min(b.rounds, 3) {
		for i, build := range b.builds() {
			s := b.newSubject(build, 1)
			o := streams(s)
			o.Each = 2
			o.Seconds = 600
			r := b.load(o)

			resident, err := harness.PeakRSS(s.Nodes[0].Pid())
			b.check(err)
			s.Nodes[0].Kill(b.stage)

			whole[i] = append(whole[i], 100*float64(r.Count-r.Partial)/float64(r.Count))
			peak[i] = append(peak[i], float64(resident)/(1<<20))
		}
	}
	b.addSeries(name+": streams with all deltas", "%", whole)
	b.addSeries(name+": peak resident memory", "MiB", peak)
}

// streamToken returns a token of streamModel's answer. All differ, and none needs an escape in JSON.
func streamToken(i int) string { return " wo" + string([]byte{byte('a' + i/26), byte('a' + i%26)}) }

// streamAnswer returns the whole answer of streamModel.
func streamAnswer() string {
	var text strings.Builder
	for i := range streamTokens {
		text.WriteString(streamToken(i))
	}
	return text.String()
}

// streamed is like complete for a run of streamModel, and fails if the stream's text is wrong.
func (l *loader) streamed(c *conn) (time.Duration, error) {
	begun := time.Now()
	id, _, err := l.create(c, l.Path)
	if err != nil {
		return 0, err
	}

	var text streamText
	if _, err := c.followData(l.Watch+id+"/events", l.Key, func(data []byte, _ int) { text.feed(data) }); err != nil {
		return 0, err
	}
	took := time.Since(begun)

	whole, err := text.check(l.MayLose)
	if !whole {
		l.mu.Lock()
		l.res.Partial++
		l.mu.Unlock()
	}
	return took, err
}

// streamText collects the texts of an event stream that may be split at any position.
type streamText struct {
	line   []byte
	deltas []byte
	output string
}

func (s *streamText) feed(data []byte) {
	for part := range bytes.Lines(data) {
		s.line = append(s.line, part...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			return
		}

		switch field(s.line, `"type":"`) {
		case "agentos.model.delta":
			s.deltas = append(s.deltas, field(s.line, `"text":"`)...)
		case "agentos.run.completed":
			s.output = field(s.line, `"text":"`)
		}
		s.line = s.line[:0]
	}
}

// check reports whether the deltas had the whole answer. A client that came after the model call has none.
func (s *streamText) check(mayLose bool) (whole bool, err error) {
	want := streamAnswer()
	if s.output != want {
		return false, fmt.Errorf("the run's output is wrong: %s", harness.TextDifference(s.output, want))
	}

	deltas := string(s.deltas)
	if !mayLose && !strings.HasPrefix(want, deltas) {
		return false, fmt.Errorf("the streamed text is wrong: %s", harness.TextDifference(deltas, want))
	}
	return deltas == want, nil
}
