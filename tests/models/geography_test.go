package models_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	sonnet4  = ".anthropic.claude-sonnet-4-20250514-v1:0"
	sonnet45 = ".anthropic.claude-sonnet-4-5-20250929-v1:0"
	sonnet46 = ".anthropic.claude-sonnet-4-6"
	sonnet55 = ".anthropic.claude-sonnet-5-5"
	sonnet56 = ".anthropic.claude-sonnet-5-6"
	embed4   = ".cohere.embed-v4:0"
)

// profiles is a Bedrock that lists inference profiles, and answers with the name of the profile.
type profiles struct {
	url string

	mu      sync.Mutex
	listed  []string
	retired string
	called  []string
}

func startProfiles(t *testing.T, listed ...string) *profiles {
	s := &profiles{listed: listed}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *profiles) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")

	var models, summaries []string
	for _, profile := range s.listed {
		_, name, _ := strings.Cut(profile, ".")
		output := "TEXT"
		if strings.HasSuffix(profile, embed4) {
			output = "EMBEDDING"
		}
		models = append(models, fmt.Sprintf(`{"modelId":%q,"outputModalities":[%q]}`, name, output))
		summaries = append(summaries, fmt.Sprintf(
			`{"inferenceProfileId":%q,"status":"ACTIVE","models":[{"modelArn":"arn:aws:bedrock:::foundation-model/%s"}]}`, profile, name))
	}
	if r.Method == http.MethodGet {
		fmt.Fprintf(w, `{"modelSummaries":[%s],"inferenceProfileSummaries":[%s]}`, strings.Join(models, ","), strings.Join(summaries, ","))
		return
	}

	name := strings.Split(r.URL.Path, "/")[2]
	s.called = append(s.called, name)
	switch {
	case name == s.retired:
		w.Header().Set("X-Amzn-Errortype", "ResourceNotFoundException")
		http.Error(w, `{"message":"This model version has reached the end of its life."}`, http.StatusNotFound)
	case strings.HasSuffix(r.URL.Path, "-stream"):
		w.Header().Set("X-Amzn-Errortype", "ValidationException")
		http.Error(w, `{"message":"The model is unsupported for streaming."}`, http.StatusBadRequest)
	case strings.HasSuffix(name, embed4):
		fmt.Fprint(w, `{"embeddings":[[1,0]]}`)
	default:
		fmt.Fprintf(w, `{"output":{"message":{"role":"assistant","content":[{"text":%q}]}},"stopReason":"end_turn",
			"usage":{"inputTokens":1,"outputTokens":1}}`, name)
	}
}

func (s *profiles) change(retired string, listed ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retired = retired
	s.listed = listed
}

func (s *profiles) gotGlobalCall() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.called, func(name string) bool { return strings.HasPrefix(name, "global.") })
}

func (s *profiles) put(t *testing.T, tn *harness.Tenant, region string) harness.Answer {
	t.Helper()
	a := tn.Root.Do(t, "PUT", "/v1/admin/backends/aws",
		harness.JSON(`{"backend":{"kind":"bedrock","region":%q,"url":%q,"key":"key"},"tenants":[%q]}`, region, s.url, tn.ID))
	if a.Status > 201 {
		t.Fatalf("got %s, want a backend", a.Body)
	}
	return a
}

// TestBedrock_Geography checks that no automatic tier sends a prompt out of the backend's geography.
//
// Requirements: B2.
func TestBedrock_Geography(t *testing.T) {
	t.Parallel()
	const frankfurt = "eu-central-1"
	c := harness.NewCluster(t, suite.Binary(t), &harness.Starter{}, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)

	want := func(s *profiles, answer string) {
		t.Helper()
		tn.Do(t, "POST", "/v1/embeddings", `{"model":"tier:balanced","input":"Hello."}`)
		if got := answerOf(t, tn.Client, "tier:balanced", "Hello."); !strings.Contains(got, answer) || s.gotGlobalCall() {
			t.Errorf("got %q and a global call: %t, want %q and none", got, s.gotGlobalCall(), answer)
		}
	}
	connect := func(region string, listed ...string) *profiles {
		t.Helper()
		tn.Root.Do(t, "DELETE", "/v1/admin/backends/aws", nil)
		s := startProfiles(t, listed...)
		s.put(t, tn, region)
		return s
	}

	want(connect(frankfurt, "eu"+sonnet4, "global"+sonnet45, "eu"+sonnet45, "global"+embed4, "eu"+embed4), "eu"+sonnet45)
	want(connect(frankfurt, "eu"+sonnet45, "eu"+sonnet55, "us"+sonnet56), "eu"+sonnet55)
	want(connect(frankfurt, "eu"+sonnet55, "eu"+sonnet45), "eu"+sonnet55)
	want(connect("ap-northeast-1", "apac"+sonnet46, "au"+sonnet55, "jp"+sonnet46), "jp"+sonnet46)

	s := connect(frankfurt, "eu"+sonnet46)
	s.change("", "global"+sonnet56, "eu"+sonnet46)
	s.put(t, tn, frankfurt)
	want(s, "eu"+sonnet46)

	s = connect(frankfurt, "eu"+sonnet45)
	s.change("eu"+sonnet45, "eu"+sonnet45, "global"+sonnet46, "eu"+sonnet46)
	s.put(t, tn, frankfurt)
	want(s, "eu"+sonnet46)

	s = connect(frankfurt, "global"+sonnet46, "global"+embed4)
	if got := s.put(t, tn, frankfurt); !strings.Contains(fmt.Sprint(got.At("warnings")), "models tier") {
		t.Errorf("got %s, want a warning that names models tier", got.Body)
	}
	want(s, "agentos models tier")

	tn.Want(t, 200, "POST", "/v1/embeddings", harness.JSON(`{"model":"aws/global%s","input":"Hello."}`, embed4))
	tn.Root.Want(t, 200, "PUT", "/v1/admin/tiers/fast", harness.JSON(`{"tier":{"models":["aws/global%s"]}}`, sonnet46))
	for _, named := range []string{"tier:fast", "aws/global" + sonnet46} {
		if got := answerOf(t, tn.Client, named, "Hello."); got != "global"+sonnet46 {
			t.Errorf("%s: got %q, want the global profile that was named", named, got)
		}
	}
}

// TestBedrock_GeographyAfterUpgrade checks that a backend leaves the global profile that Preview 10 has stored.
func TestBedrock_GeographyAfterUpgrade(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, harness.ReleasedBinary(t, harness.LatestRelease), &harness.Starter{}, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	s := startProfiles(t, "global"+sonnet46, "eu"+sonnet46)
	s.put(t, tn, "eu-central-1")

	n := c.Nodes[0]
	n.Stop(t)
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)
	tn.Close()

	if got := answerOf(t, tn.Client, "tier:balanced", "Hello."); got != "eu"+sonnet46 || s.gotGlobalCall() {
		t.Errorf("got %q and a global call: %t, want the European profile and none", got, s.gotGlobalCall())
	}
}
