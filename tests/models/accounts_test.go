package models_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// awaitRefusal waits until the server has refused a call.
func awaitRefusal(t *testing.T, s *vendors.Server) {
	t.Helper()
	if !harness.Poll(soon, 10*time.Millisecond, func() bool { return s.Refusals() > 0 }) {
		t.Fatalf("got %d calls and no refusal, want a refusal", len(s.Calls()))
	}
}

// wantCompleted waits for the end of a run, which must complete.
func (b *backend) wantCompleted(t *testing.T, runID string) {
	t.Helper()
	b.Journal(t, runID)

	if run := b.Want(t, 200, "GET", "/v1/runs/"+runID, nil); run.Str("run.status") != "completed" {
		t.Fatalf("%s: got %.1000s, want a completed run", b.Model, run.Body)
	}
}

// TestAccount_Greetings greets each chat model of each hosted service 20 times, which is within its
// request limit. An output limit that nobody asked for would use up the account's tokens.
//
// Requirements: B2, B3.
func TestAccount_Greetings(t *testing.T) {
	t.Parallel()
	const directCalls, runs = 15, 5

	each(t, vendors.Service.Hosted, func(t *testing.T, b *backend) {
		for _, b.Model = range b.Service().ChatModels() {
			for range directCalls {
				b.Want(t, 200, "POST", chatAPI, b.ask("hello", nil))
			}

			b.agent(t)
			for range runs {
				b.wantCompleted(t, b.Create(t, "hello", nil))
			}
		}

		if got := b.Refusals(); got > 0 {
			t.Errorf("got %d refusals by the account's limits, want none", got)
		}
	})
}

// TestAccount_ModelsTest checks that `models test` succeeds where runs do, and fails where they don't.
//
// Requirements: B2.
func TestAccount_ModelsTest(t *testing.T) {
	t.Parallel()
	const claude = "anthropic.claude-sonnet-4-5-20250929-v1:0"

	for name, c := range map[string]struct {
		service, model  string
		tokensPerMinute int64
		works           bool
	}{
		"below the plan's limit per request": {"azure", "gpt-5.1", 100_000, true},
		"below the model's output":           {"bedrock", claude, 50_000, true},
		"below any output limit of a run":    {"bedrock", claude, 200, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := connect(t, c.service)
			b.Model = c.model
			b.SetLimits(c.model, vendors.Limits{TokensPerMinute: c.tokensPerMinute})
			b.agent(t)

			runID := b.Create(t, "hello", nil)
			if c.works {
				b.wantCompleted(t, runID)
			} else {
				awaitRefusal(t, b.Server)
				b.Do(t, "POST", "/v1/runs/"+runID+":cancel", nil)
			}

			b.attach(t, b.Server) // under a new name, so that nothing learned from the run applies
			out := suite.Shared(t).CLI(t, "models", "test", b.name, "--model", c.model)
			if passed := out.Code == 0; passed != c.works {
				t.Errorf("got %+v, want success: %v", out, c.works)
			}
			if !c.works && !strings.Contains(out.Stderr, "tokens") {
				t.Errorf("got %q, want an error that names the limit on tokens", out.Stderr)
			}
		})
	}
}

// TestAccount_LongAnswer asks for 9,000 tokens at an account that refuses the model's maximum output.
// The smaller limit that the node chooses must not shorten the answer.
//
// Requirements: B3.
func TestAccount_LongAnswer(t *testing.T) {
	t.Parallel()
	const words = 7_200
	question := fmt.Sprint("/words ", words)

	for name, ask := range map[string]func(*testing.T, *backend) string{
		"run": func(t *testing.T, b *backend) string {
			b.agent(t)
			runID := b.Create(t, question, nil)
			if _, err := b.TryJournal(runID, 4*time.Minute); err != nil {
				t.Fatal(err)
			}
			return b.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text")
		},
		"direct call": func(t *testing.T, b *backend) string {
			return b.Want(t, 200, "POST", chatAPI, b.ask(question, nil)).Str("choices.0.message.content")
		},
	} {
		t.Run(name, func(t *testing.T) {
			form.RequireLong(t) // a discarded answer uses most of a minute's tokens
			t.Parallel()
			b := connect(t, "bedrock")
			b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: 50_000})

			if got := len(strings.Fields(ask(t, b))); got != words {
				t.Errorf("got %d words, want %d", got, words)
			}
		})
	}
}

// TestAccount_LargeCall checks that a large run is served while small calls ask for twice the tokens
// that the account gains. Unless the node holds them back, there is never enough for it.
//
// Requirements: B3.
func TestAccount_LargeCall(t *testing.T) {
	t.Parallel()
	const (
		tokensPerMinute = 600_000
		interval        = 50 * time.Millisecond
		mostSmallCalls  = 600 // a count and not a time, since a slower stream only helps the large run
	)
	large := vendors.Text(10_000)
	small := vendors.Text(1_000)

	for name, send := range map[string]func(*testing.T, *backend){
		"runs": func(t *testing.T, b *backend) {
			b.Do(t, "POST", "/v1/agents/"+b.Agent+"/runs", harness.Question(small))
		},
		"direct calls": func(t *testing.T, b *backend) { b.Do(t, "POST", chatAPI, b.ask(small, nil)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := connect(t, "openai")
			b.agent(t)
			b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: tokensPerMinute})
			b.Use(b.Model, tokensPerMinute)

			runID := b.Create(t, large, nil)
			awaitRefusal(t, b.Server)

			isLarge := func(c vendors.Call) bool { return c.Usage.Input >= 10_000 }
			for sent := 0; !slices.ContainsFunc(b.Calls(), isLarge); sent++ {
				if sent == mostSmallCalls {
					t.Fatalf("got a large run that still waits after %d small calls, want it served", sent)
				}
				send(t, b)
				<-time.After(interval)
			}
			b.wantCompleted(t, runID)
		})
	}
}

// TestAccount_Documents loads documents while the embedding model's limit is used up. All must get their
// vectors, and chats and searches must be served meanwhile.
//
// Requirements: B3.
func TestAccount_Documents(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		service, model  string
		tokensPerMinute int64
		documents       int
		long            bool
	}{
		"continuous refill":     {"openai", "text-embedding-3-small", 1_000_000, form.Pick(70, 3_000), false},
		"fixed windows":         {"azure", "our-embeddings", 100_000, 400, true},
		"batch above the limit": {"azure", "our-embeddings", 10_000, 40, true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.long {
				form.RequireLong(t)
			}
			t.Parallel()

			s := vendors.Start(t, c.service)
			s.LimitAsEntryAccount()
			s.SetLimits(c.model, vendors.Limits{TokensPerMinute: c.tokensPerMinute})

			d := harness.Up(t, suite.Binary(t))
			cli := commandsOf(t, d)
			cli("", putArgs(t, "hosted", s)...)

			s.Use(c.model, c.tokensPerMinute)
			cli("embedded by hosted/"+c.model, "memory", "load", "kb", writeDocuments(t, c.documents))
			awaitRefusal(t, s)

			client := d.Admin(t)
			chat := harness.JSON(`{"model":"hosted/%s","messages":[{"role":"user","content":"hello"}]}`, s.Model)
			var status harness.Answer
			searches := 0
			harness.Poll(5*time.Minute, 250*time.Millisecond, func() bool {
				client.Want(t, 200, "POST", chatAPI, chat)
				client.Want(t, 200, "POST", "/v1/memory/kb:search", `{"query":"needle","mode":"hybrid"}`)
				searches++

				status = client.Want(t, 200, "GET", "/v1/memory/kb:status", nil)
				return status.Int("memory_status.pending") == 0
			})

			if status.Int("memory_status.embedded") != int64(c.documents) {
				t.Errorf("got %.1000s, want %d embedded values", status.Body, c.documents)
			}

			// Queries share the documents' limit. Only a continuous refill always has room for them.
			queries := strings.Count(embedded(s), "needle")
			if c.service == "openai" && queries != searches {
				t.Errorf("the embedding model got %d queries, want all %d", queries, searches)
			}
		})
	}
}

// writeDocuments returns a directory of documents, each of which is one passage of about 400 tokens.
func writeDocuments(t *testing.T, count int) string {
	t.Helper()
	dir := t.TempDir()

	for i := range count {
		text := fmt.Sprintf("Document %d. %s", i, strings.Repeat("the ", 400))
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".txt")), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
