package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// collection is a set of documents in a new node and in SQLite's FTS5.
type collection struct {
	*subject
	b        *bench
	database string
	split    func(string) []string // into SQLite's tokens
}

// newCollection puts the texts into SQLite. The caller gives them to the node, with load or put.
func (b *bench) newCollection(texts map[string]string, split func(string) []string) *collection {
	node := b.newSubject("", 1, "--memory-limit=1GiB")
	c := &collection{subject: node, b: b, database: filepath.Join(b.stage.TempDir(), "fts.db"), split: split}

	script := []string{"create virtual table d using fts5(id unindexed, text, tokenize=porter); begin;"}
	for id, text := range texts {
		script = append(script, fmt.Sprintf("insert into d values('%s', '%s');", id, strings.Join(split(text), " ")))
	}
	c.sqlite(append(script, "commit; insert into d(d) values('optimize');")...)

	return c
}

// load stores each text as a file with `memory load`.
func (c *collection) load(texts map[string]string) {
	b := c.b
	dir := b.stage.TempDir()
	for id, text := range texts {
		b.check(os.WriteFile(filepath.Join(dir, id+".txt"), []byte(text), 0o600))
	}

	key := filepath.Join(b.stage.TempDir(), "key")
	b.check(os.WriteFile(key, []byte(c.tenant.Key), 0o600))
	env := []string{"AGENTOS_API_URL=" + c.Nodes[0].URL(), "AGENTOS_KEY_FILE=" + key}
	if out := harness.Command(b.stage, 10*time.Minute, dir, env, b.binaryOf(""), "memory", "load", "kb", "."); out.Code != 0 {
		b.stage.Fatalf("memory load: %+v", out)
	}
}

// put stores each text as one passage, over many connections.
func (c *collection) put(texts map[string]string) {
	var clients sync.WaitGroup
	for ids := range slices.Chunk(slices.Collect(maps.Keys(texts)), len(texts)/64+1) {
		clients.Go(func() {
			client := c.Nodes[0].Client(c.tenant.Key)
			defer client.Close()

			for _, id := range ids {
				passage := harness.JSON(`{"value":%q,"metadata":{"source":"%s.txt"}}`, texts[id], id)
				client.Want(c.b.stage, 201, "PUT", "/v1/memory/kb/"+id, passage)
			}
		})
	}
	clients.Wait()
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

// cost searches in a mode, and returns the node's CPU time per query in ms.
func (c *collection) cost(mode string, queries ...string) float64 {
	before := c.cpu()
	for _, q := range queries {
		body := harness.JSON(`{"query":%q,"mode":%q,"limit":5}`, q, mode)
		a := c.tenant.Want(c.b.stage, 200, "POST", "/v1/memory/kb:search", body)
		if a.At("results.4") == nil || a.At("note") != nil {
			c.b.stage.Fatalf("%s: got %.200s, want five results and no note", q, a.Body)
		}
	}

	return (c.cpu() - before) / float64(len(queries))
}

// cpu returns the node's CPU time since its start, in ms.
func (c *collection) cpu() float64 {
	used, err := harness.CPU(c.Nodes[0].Pid())
	c.b.check(err)

	return ms(used)
}

// awaitIdle waits until the node has finished its background work. Indexing begins 5 s after a write.
func (c *collection) awaitIdle() {
	for last := 0.0; c.cpu()-last > 150; {
		last = c.cpu()
		time.Sleep(6 * time.Second)
	}
}

// search measures the cost of indexing and searching at two sizes.
func (b *bench) search() {
	languages := b.languages()

	for _, size := range []int{10_000, 100_000} {
		c, name := b.measureWords(languages[0], size)
		c.measureVectors(name, size, func() string { return languages[0].text(6) })
		c.finish(name)
	}

	c, name := b.measureWords(languages[1], 10_000)
	c.finish(name)
}

// measureWords loads a collection, and measures it without an embedding model. It returns what the names
// of its rows begin with.
func (b *bench) measureWords(l language, size int) (c *collection, name string) {
	name = fmt.Sprintf("%s, %d passages: ", l.name, size)
	texts := map[string]string{}
	for i := range size {
		texts[strconv.Itoa(i)] = l.text(170)
	}

	c = b.newCollection(texts, l.split)
	c.put(texts)
	c.awaitIdle()
	b.table.add(name+"size of the index", "MiB", []float64{c.indexSize()}, nil, "")

	b.table.add(name+"CPU to rebuild the index", "s", []float64{c.rebuild(l.text(6)) / 1000}, nil, "")

	sixWords := func() string { return l.text(6) }
	c.compare(name+"CPU, keyword, 6 words", "keyword", sixWords)
	c.compare(name+"CPU, hybrid, no match", "hybrid", l.unknown)
	c.measureRestart(name, sixWords)
	b.table.flush(os.Stdout)

	return c, name
}

func (c *collection) indexDir() string { return filepath.Join(c.Nodes[0].DataDir, "search") }

// indexSize returns the size of the index files in MiB.
func (c *collection) indexSize() (size float64) {
	entries, err := os.ReadDir(c.indexDir())
	c.b.check(err)

	for _, e := range entries {
		info, err := e.Info()
		c.b.check(err)
		size += float64(info.Size()) / (1 << 20)
	}

	return size
}

// rebuild deletes the index, and returns the CPU time in ms with which a search has it built again.
func (c *collection) rebuild(query string) float64 {
	before := c.cpu()
	c.b.check(os.RemoveAll(c.indexDir()))

	var a harness.Answer
	answered := func() bool {
		a = c.tenant.Do(c.b.stage, "POST", "/v1/memory/kb:search", harness.JSON(`{"query":%q}`, query))
		return a.Status != 503
	}
	if !harness.Poll(10*time.Minute, time.Second, answered) || a.Status != 200 {
		c.b.stage.Fatalf("got %d %.200s, want results", a.Status, a.Body)
	}
	c.awaitIdle()

	return c.cpu() - before
}

// compare measures the CPU time of the same queries in the node and in SQLite, without its start.
func (c *collection) compare(name, mode string, query func() string) {
	var ours, theirs []float64

	for range c.b.rounds {
		var queries, statements []string
		for i := range 20 {
			queries = append(queries, query())
			statements = append(statements, c.statement("text", queries[i], 5))
		}

		_, start := c.sqlite()
		_, all := c.sqlite(statements...)
		theirs = append(theirs, max(all-start, 0)/float64(len(queries)))
		ours = append(ours, c.cost(mode, queries...))
	}

	c.b.table.add(name+" (SQLite)", "ms", theirs, nil, "")
	c.b.table.add(name, "ms", ours, theirs, "SQLite")
}

// measureRestart measures the first keyword search after a kill. The node checks its index as soon as it
// starts, so the figure is all CPU time until the answer, less that of a start without an index.
func (c *collection) measureRestart(name string, query func() string) {
	node := c.Nodes[0]
	start := func() {
		node.Launch(c.b.stage)
		node.AwaitReady(c.b.stage)
		c.tenant.Want(c.b.stage, 404, "GET", "/v1/memory/kb/none", nil)
	}
	aside := c.indexDir() + ".aside"

	var ours, theirs []float64
	for range c.b.rounds {
		node.Kill(c.b.stage)
		c.b.check(os.Rename(c.indexDir(), aside))
		start()
		bare := c.cpu()

		node.Kill(c.b.stage)
		c.b.check(os.RemoveAll(c.indexDir()))
		c.b.check(os.Rename(aside, c.indexDir()))
		start()

		q := query()
		c.cost("keyword", q)
		ours = append(ours, c.cpu()-bare)
		_, first := c.sqlite(c.statement("text", q, 5))
		theirs = append(theirs, first)
	}

	c.b.table.add(name+"CPU, first search after a restart (SQLite)", "ms", theirs, nil, "")
	c.b.table.add(name+"CPU, first search after a restart", "ms", ours, theirs, "SQLite")
}

// measureVectors measures searches with an embedding model of 384 dimensions.
func (c *collection) measureVectors(name string, size int, query func() string) {
	server := httptest.NewServer(randomEmbeddings(384))
	defer server.Close()

	c.embedWith("random", server.URL, size)
	c.b.table.add(name+"size of the index, 384 dimensions", "MiB", []float64{c.indexSize()}, nil, "")

	costs := map[string][]float64{}
	for range c.b.rounds {
		var queries []string
		for range 20 {
			queries = append(queries, query())
		}
		for _, mode := range []string{"keyword", "hybrid", "vector"} {
			costs[mode] = append(costs[mode], c.cost(mode, queries...))
		}
	}

	for _, mode := range []string{"hybrid", "vector"} {
		c.b.table.add(name+"CPU, "+mode+", 384 dimensions", "ms", costs[mode], costs["keyword"], "keyword")
	}
}

// finish records the peak memory since the last restart, and ends the node.
func (c *collection) finish(name string) {
	peak, err := harness.PeakRSS(c.Nodes[0].Pid())
	c.b.check(err)

	c.b.table.add(name+"peak resident memory", "MiB", []float64{float64(peak) / (1 << 20)}, nil, "")
	c.b.table.flush(os.Stdout)
	c.Nodes[0].Kill(c.b.stage)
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
	c.load(texts)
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
