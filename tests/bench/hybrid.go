package main

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// hybrid measures the cost of a hybrid search with a connected embedding model, beside that without one.
func (b *bench) hybrid() {
	english := b.languages()[0]

	for _, size := range []int{1500, 15_000} {
		texts := map[string]string{}
		for i := range size {
			texts[strconv.Itoa(i)] = english.text(20)
		}
		c := b.newCollection(texts, english.split)
		c.put(texts)

		measure := func() (costs []float64) {
			c.cost("hybrid", english.text(3))
			c.awaitIdle()

			for range b.rounds {
				var queries []string
				for range 20 {
					queries = append(queries, english.text(3))
				}
				costs = append(costs, c.cost("hybrid", queries...))
			}
			return costs
		}

		without := measure()
		b.table.add(fmt.Sprintf("%d passages, no embedding model: CPU", size), "ms", without, nil, "")

		for _, dimensions := range []int{384, 1536} {
			server := httptest.NewServer(randomEmbeddings(dimensions))
			c.embedWith(fmt.Sprint("random", dimensions), server.URL, size)
			b.table.add(fmt.Sprintf("%d passages, %d dimensions: CPU", size, dimensions), "ms", measure(), without, "no model")
			server.Close()
		}

		c.Nodes[0].Kill(b.stage)
	}
}

// embedWith makes a server's model that of the collection, and waits until it has embedded all passages.
func (c *collection) embedWith(backend, url string, passages int) {
	stage := c.b.stage
	c.tenant.Root.Want(stage, 201, "PUT", "/v1/admin/backends/"+backend,
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, url, c.tenant.ID))
	c.tenant.Root.Want(stage, 200, "PUT", "/v1/admin/tiers/fast", harness.JSON(`{"tier":{"models":["%s/embed"]}}`, backend))

	var status harness.Answer
	embedded := func() bool {
		status = c.tenant.Want(stage, 200, "GET", "/v1/memory/kb:status", nil)
		current := status.Str("memory_status.embedding_model") == backend+"/embed"
		return current && status.Int("memory_status.embedded") == int64(passages)
	}
	if !harness.Poll(20*time.Minute, 10*time.Second, embedded) {
		stage.Fatalf("got %s, want %d embedded passages", status.Body, passages)
	}
	c.awaitIdle()
}

// randomEmbeddings serves a model named embed, whose vector is random but the same for equal texts.
func randomEmbeddings(dimensions int) http.HandlerFunc {
	type embedding struct {
		Index     int   `json:"index"`
		Embedding []int `json:"embedding"`
	}

	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"data":[{"id":"embed"}]}`)
			return
		}

		var request struct{ Input []string }
		_ = json.NewDecoder(r.Body).Decode(&request) // the node refuses an answer without vectors

		var data []embedding
		for i, text := range request.Input {
			random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(text))), 0))
			vector := make([]int, dimensions)
			for k := range vector {
				vector[k] = random.IntN(199) - 99
			}
			data = append(data, embedding{i, vector})
		}
		_ = json.NewEncoder(w).Encode(map[string][]embedding{"data": data})
	}
}
