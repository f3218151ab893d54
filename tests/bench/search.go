package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// collection is a set of documents in a new node and in SQLite's FTS5.
type collection struct {
	*subject
	b        *bench
	database string
	split    func(string) []string // into SQLite's tokens
	loadTime time.Duration
}

func (b *bench) newCollection(texts map[string]string, split func(string) []string) *collection {
	c := &collection{subject: b.newSubject("", 1), b: b, database: filepath.Join(b.stage.TempDir(), "fts.db"), split: split}
	dir, script := b.stage.TempDir(), []string{"create virtual table d using fts5(id unindexed, text, tokenize=porter); begin;"}
	for id, text := range texts {
		b.check(os.WriteFile(filepath.Join(dir, id+".txt"), []byte(text), 0o600))
		script = append(script, fmt.Sprintf("insert into d values('%s', '%s');", id, strings.Join(split(text), " ")))
	}
	c.sqlite(append(script, "commit; insert into d(d) values('optimize');")...)
	key, began := filepath.Join(b.stage.TempDir(), "key"), time.Now()
	b.check(os.WriteFile(key, []byte(c.tenant.Key), 0o600))
	env := []string{"AGENTOS_API_URL=" + c.Nodes[0].URL(), "AGENTOS_KEY_FILE=" + key}
	if out := harness.Command(b.stage, 10*time.Minute, dir, env, b.binaryOf(""), "memory", "load", "kb", "."); out.Code != 0 {
		b.stage.Fatalf("memory load: %+v", out)
	}
	c.loadTime = time.Since(began)
	return c
}

// sqlite runs statements in one process, and returns its output and its CPU time in ms.
func (c *collection) sqlite(statements ...string) (string, float64) {
	cmd := program("sqlite3", []string{"-bail", c.database})
	cmd.Stdin = strings.NewReader(strings.Join(statements, "\n"))
	out, err := cmd.Output()
	c.b.check(err)
	return string(out), ms(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())
}

func (c *collection) statement(column, query string, limit int) string {
	return fmt.Sprintf(`select %s from d where d match '"%s"' order by rank limit %d;`, column, strings.Join(c.split(query), `" OR "`), limit)
}

// cost searches as the default tool does, and returns the node's CPU time per query in ms.
func (c *collection) cost(queries ...string) float64 {
	before, err := harness.CPU(c.Nodes[0].Pid())
	c.b.check(err)
	for _, q := range queries {
		a := c.tenant.Want(c.b.stage, 200, "POST", "/v1/memory/kb:search", harness.JSON(`{"query":%q,"mode":"hybrid","limit":5}`, q))
		if a.At("results.4") == nil {
			c.b.stage.Fatalf("%s: got %.200s, want five results", q, a.Body)
		}
	}
	after, err := harness.CPU(c.Nodes[0].Pid())
	c.b.check(err)
	return ms(after-before) / float64(len(queries))
}

// awaitIdle waits until the node has finished its background work, and returns that work's CPU time in ms.
func (c *collection) awaitIdle() float64 {
	first, err := harness.CPU(c.Nodes[0].Pid())
	c.b.check(err)

	for last := first; ; {
		time.Sleep(time.Second)
		now, err := harness.CPU(c.Nodes[0].Pid())
		c.b.check(err)

		if now-last < 50*time.Millisecond {
			return ms(last - first)
		}
		last = now
	}
}

// heap returns the node's live heap in MiB.
func (c *collection) heap() float64 {
	var profile []byte
	for range 2 { // pools survive one collection
		profile = harness.NewClient(c.Nodes[0].AdminURL(), "").Want(c.b.stage, 200, "GET", "/debug/pprof/heap?gc=1&debug=1", nil).Body
	}
	n, err := strconv.ParseFloat(string(regexp.MustCompile(`# HeapAlloc = (\d+)`).FindSubmatch(profile)[1]), 64)
	c.b.check(err)
	return n / (1 << 20)
}

// search measures the cost of loading and searching at two sizes.
func (b *bench) search() {
	for _, l := range b.languages() {
		small, beside := map[string][]float64{}, ""
		for _, size := range []int{1500, 15_000} {
			texts, name := map[string]string{}, fmt.Sprintf("%s, %d passages: ", l.name, size)
			for i := range size {
				texts[strconv.Itoa(i)] = l.text(170)
			}
			add := func(what, unit string, value float64) {
				b.table.add(name+what, unit, []float64{value}, small[what], beside)
				small[what] = []float64{value}
			}
			c := b.newCollection(texts, l.split)
			add("load", "s", c.loadTime.Seconds())
			used, err := harness.CPU(c.Nodes[0].Pid())
			b.check(err)
			add("CPU of the node for the load", "s", used.Seconds())
			before := c.heap()
			add("CPU of the first query", "ms", c.cost(l.text(3)))
			add("CPU for the rest of the index", "ms", c.awaitIdle())
			add("heap of the index", "MiB", c.heap()-before)
			c.compare(name+"CPU, 3 words", func() string { return l.text(3) })
			c.compare(name+"CPU, 10 words", func() string { return l.text(10) })
			c.compare(name+"CPU, no match", l.unknown)
			peak, err := harness.PeakRSS(c.Nodes[0].Pid())
			b.check(err)
			add("peak resident memory", "MiB", float64(peak)/(1<<20))
			c.Nodes[0].Kill(b.stage)
			beside = "1500 passages"
		}
	}
}

// compare measures the CPU time of the same queries in the node and in SQLite, without its start.
func (c *collection) compare(name string, query func() string) {
	var ours, theirs, target []float64
	for range c.b.rounds {
		var queries, statements []string
		for i := range 40 {
			queries = append(queries, query())
			statements = append(statements, c.statement("text", queries[i], 5))
		}
		_, start := c.sqlite()
		_, all := c.sqlite(statements...)
		each := max(all-start, 0) / float64(len(queries))
		ours, theirs, target = append(ours, c.cost(queries...)), append(theirs, each), append(target, 3*each+2)
	}
	c.b.table.add(name+" (SQLite)", "ms", theirs, nil, "")
	c.b.table.add(name, "ms", ours, target, "(3 × SQLite + 2 ms)")
}

// ranking measures nDCG@10 of a search tool on the collection of -cranfield.
func (b *bench) ranking() {
	if b.cranfield == "" {
		b.stage.Logf("ranking is not measured: set CRANFIELD to the collection's directory")
		return
	}
	texts := map[string]string{}
	for _, d := range b.readCranfield("documents.jsonl") {
		texts[d.ID] = d.Text
	}
	c, queries := b.newCollection(texts, splitWords), b.readCranfield("queries.jsonl")
	c.tenant.Want(b.stage, 201, "PUT", "/v1/tools/tool.kb", `{"tool":{"kind":"search","config":{"namespace":"kb","limit":20}}}`)
	c.tenant.Want(b.stage, 201, "PUT", "/v1/agents/agt_kb", `{"agent":{"only_tool":"tool.kb"}}`)
	source := regexp.MustCompile(`"source":"([^"]+)\.txt"`)
	var ours, theirs float64
	for _, q := range queries {
		runID := c.tenant.Ask(b.stage, "agt_kb", fmt.Sprintf(`{"query":%q}`, q.Text))
		c.tenant.Journal(b.stage, runID)
		var ids []string
		for _, m := range source.FindAllStringSubmatch(c.tenant.Do(b.stage, "GET", "/v1/runs/"+runID, nil).Str("run.output.text"), -1) {
			if !slices.Contains(ids, m[1]) {
				ids = append(ids, m[1])
			}
		}
		out, _ := c.sqlite(c.statement("id", q.Text, 10))
		ours += ndcg(ids, q.Relevant) / float64(len(queries))
		theirs += ndcg(strings.Fields(out), q.Relevant) / float64(len(queries))
	}
	c.Nodes[0].Kill(b.stage)
	b.table.add("Cranfield (SQLite)", "nDCG@10", []float64{theirs}, nil, "")
	b.table.add("Cranfield", "nDCG@10", []float64{ours}, []float64{theirs}, "SQLite")
}

// cranfieldLine is a document or a query.
type cranfieldLine struct {
	ID, Text string
	Relevant []string
}

func (b *bench) readCranfield(file string) (lines []cranfieldLine) {
	text, err := os.ReadFile(filepath.Join(b.cranfield, file))
	b.check(err)
	for line := range bytes.Lines(text) {
		lines = append(lines, cranfieldLine{})
		b.check(json.Unmarshal(line, &lines[len(lines)-1]))
	}
	return lines
}

func ndcg(found, relevant []string) float64 {
	var gain, ideal float64
	for rank := range 10 {
		discount := 1 / math.Log2(float64(rank+2))
		if rank < len(found) && slices.Contains(relevant, found[rank]) {
			gain += discount
		}
		if rank < len(relevant) {
			ideal += discount
		}
	}
	return gain / ideal
}
