package meter_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

func mustList(tb testing.TB, text string) *meter.PriceList {
	tb.Helper()
	var l meter.PriceList
	if err := json.Unmarshal([]byte(text), &l); err != nil {
		tb.Fatal(err)
	}
	return &l
}

// A price list is in effect when Put returns, is read back as it was written, and is loaded when a node starts.
//
// Requirements: B5.
func TestPrices(t *testing.T) { synctest.Test(t, testPrices) }

func testPrices(t *testing.T) {
	reg := storage.NewRegistry()
	commands := meter.Define(reg)
	store := mem.New(mem.Options{Registry: reg})
	t.Cleanup(store.Close)
	newPrices := func() (*meter.Meter, *meter.Prices) {
		m, err := meter.New(meter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		p := meter.NewPrices(meter.PricesOptions{Store: store, Commands: commands, Meter: m})
		t.Cleanup(p.Close)
		return m, p
	}
	m, p := newPrices()
	store.Start()
	usage := model.Usage{InputTokens: 1_000_000, OutputTokens: 1_000_000}
	if nusd, known := m.Cost("openai", "gpt-4o", usage); nusd != 12_500_000_000 || !known {
		t.Errorf("by the list that the product comes with: %d, %v", nusd, known)
	}
	by := tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_a", Principal: tenancy.Principal{ID: "usr_a"}}}
	list := mustList(t, `{"as_of":"2026-05-01T00:00:00Z","models":{"openai/gpt-4o":{"input_usd_per_million":1.25,"output_usd_per_million":5},
		"local/*":{"input_usd_per_million":0.01,"cached_input_usd_per_million":0,"output_usd_per_million":0}},"default":{"input_usd_per_million":7,"output_usd_per_million":8}}`)
	put, _, err := p.Put(t.Context(), by, list)
	if err != nil {
		t.Fatal(err)
	}
	check := func(m *meter.Meter) {
		t.Helper()
		for name, want := range map[string]int64{"gpt-4o": 6_250_000_000, "gpt-5": 15_000_000_000} {
			if nusd, known := m.Cost("openai", name, usage); nusd != want || known != (name == "gpt-4o") {
				t.Errorf("%s costs %d, known %v", name, nusd, known)
			}
		}
	}
	check(m)
	got, _, err := p.Get(t.Context(), storage.Read{})
	if diff := cmp.Diff(put, got); err != nil || diff != "" {
		t.Errorf("read back: %v %s", err, diff)
	}
	if c := got.Models["openai/gpt-4o"].CachedInput; c == nil || *c != 1.25 || got.Models["local/*"].Output != 0 || !got.AsOf.Equal(*list.AsOf) {
		t.Errorf("read back %+v", got)
	}
	// A node that starts later loads the list, and so does one that received a snapshot.
	later, _ := newPrices()
	synctest.Wait()
	check(later)
}

func TestPriceList_Refuses(t *testing.T) {
	for text, field := range map[string]string{
		`{}`: "default",
		`{"default":{"input_usd_per_million":0,"output_usd_per_million":1}}`:                                                                                       "default.input_usd_per_million",
		`{"default":{"input_usd_per_million":-1,"output_usd_per_million":1}}`:                                                                                      "default.input_usd_per_million",
		`{"default":{"input_usd_per_million":1,"output_usd_per_million":1e300}}`:                                                                                   "default.output_usd_per_million",
		`{"default":{"input_usd_per_million":1,"output_usd_per_million":1},"models":{"":{}}}`:                                                                      "models",
		`{"default":{"input_usd_per_million":1,"output_usd_per_million":1},"models":{"a/b":{"cached_input_usd_per_million":-0.1}}}`:                                "models.a/b.cached_input_usd_per_million",
		`{"default":{"input_usd_per_million":0.0000000001,"output_usd_per_million":1},"models":{"a/b":{"cached_input_usd_per_million":0}}}`:                        "default.input_usd_per_million",
		`{"default":{"input_usd_per_million":1,"output_usd_per_million":1},"models":{"a/b":{"long_context":[{"above_input_tokens":5},{"above_input_tokens":5}]}}}`: "models.a/b.long_context[1].above_input_tokens",
		`{"default":{"input_usd_per_million":1,"output_usd_per_million":1},"models":{"a/b":{"cache_write_usd_per_million":-1}}}`:                                   "models.a/b.cache_write_usd_per_million",
	} {
		_, err := mustList(t, text).Table(meter.DefaultTable().AsOf)
		if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v, want the field %s", text, err, field)
		}
	}
}

// TestPriceRequest: a list with the field names of LiteLLM's public one costs what that says, to the nano-dollar.
func TestPriceRequest(t *testing.T) {
	list := func(models string) (*meter.PriceList, error) {
		var r meter.PriceRequest
		if err := json.Unmarshal([]byte(`{"models":{`+models+`},"default":{"input_usd_per_million":10,"output_cost_per_token":3e-5}}`), &r); err != nil {
			t.Fatal(err)
		}
		l, _, err := r.List()
		return l, err
	}
	got, err := list(`"openai/deepseek-chat":{"input_cost_per_token":2.8e-07,"cache_read_input_token_cost":2.8e-08,"output_cost_per_token":0.00000042,"max_tokens":8192},
		"a/dear":{"input_cost_per_token":0.999999999999999,"mode":"embedding"},"a/free":{"input_usd_per_million":0,"output_usd_per_million":0},
		"a/both":{"input_usd_per_million":1,"input_cost_per_token":0.5,"output_cost_per_token":0}`)
	if err != nil {
		t.Fatal(err)
	}
	table, err := got.Table(meter.DefaultTable().AsOf)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]meter.Price{
		"openai/deepseek-chat": {InputNUSD: 280_000_000, CachedInputNUSD: 28_000_000, OutputNUSD: 420_000_000},
		"a/dear":               {InputNUSD: 999_999_999_999_999, CachedInputNUSD: 999_999_999_999_999},
		"a/free":               {},
		"a/both":               {InputNUSD: 1_000_000_000, CachedInputNUSD: 1_000_000_000},
	}
	if diff := cmp.Diff(want, table.Prices); diff != "" || table.Default.OutputNUSD != 30_000_000_000 {
		t.Errorf("default %+v, %s", table.Default, diff)
	}
	half := meter.PriceRequest{Default: &meter.ModelPriceRequest{Rates: meter.Rates{Output: new(3.0)}}}
	if _, _, err := half.List(); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != "default.input_usd_per_million" {
		t.Errorf("a default price without one for input: %v", err)
	}
	for models, field := range map[string]string{
		`"a/b":{}`:                                      "models.a/b",
		`"a/b":{"input_usd_per_million":1}`:             "models.a/b.output_usd_per_million",
		`"a/b":{"output_usd_per_million":1}`:            "models.a/b.input_usd_per_million",
		`"a/b":{"input_cost_per_token":1e-6}`:           "models.a/b.output_usd_per_million",
		`"a/b":{"input_cost":1}`:                        "models.a/b",
		`"a/b":{"cached_input_usd_per_million":1}`:      "models.a/b",
		`"a/b":{"input_cost_per_token":-1}`:             "models.a/b.input_cost_per_token",
		`"a/b":{"output_cost_per_token":1.1}`:           "models.a/b.output_cost_per_token",
		`"a/b":{"cache_read_input_token_cost":9999999}`: "models.a/b.cache_read_input_token_cost",
	} {
		if _, err := list(models); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v, want the field %s", models, err, field)
		}
	}
}

// TestPriceRequest_PublicList: LiteLLM's list can be sent as it is. What has no price for tokens is named, and what isn't a model is no
// matter.
func TestPriceRequest_PublicList(t *testing.T) {
	const list = `{"models":{
		"sample_spec":{"input_cost_per_token":0,"output_cost_per_token":0,"mode":"one of: chat, …","max_tokens":"LEGACY"},
		"fallback_generalizations":{"rules":[{"pattern":".*"}]},
		"claude-x":{"litellm_provider":"anthropic","mode":"chat","input_cost_per_token":3e-06,"cache_read_input_token_cost":3e-07,"cache_creation_input_token_cost":3.75e-06,
			"output_cost_per_token":1.5e-05,"input_cost_per_token_above_200k_tokens":6e-06,"output_cost_per_token_above_200k_tokens":2.25e-05,"supports_vision":true},
		"deepseek-x":{"litellm_provider":"deepseek","mode":"chat","input_cost_per_token":9e-06,"output_cost_per_token":0},
		"deepseek/deepseek-x":{"litellm_provider":"deepseek","mode":"chat","input_cost_per_token":1e-06,"output_cost_per_token":0},
		"together_ai/org/x":{"litellm_provider":"together_ai","mode":"chat","input_cost_per_token":2e-06,"output_cost_per_token":2e-06},
		"us.amazon.x-v1:0":{"litellm_provider":"bedrock_converse","mode":"embedding","input_cost_per_token":4e-06},
		"half":{"litellm_provider":"openai","mode":"chat","input_cost_per_token":4e-06},
		"dashscope/tiers":{"litellm_provider":"dashscope","mode":"chat","tiered_pricing":[{"range":[0,32000.0],"input_cost_per_token":1e-06,"output_cost_per_token":5e-06},
			{"range":[32000.0,128000.0],"input_cost_per_token":2e-06,"output_cost_per_token":6e-06}]},
		"dall-e-x":{"litellm_provider":"openai","mode":"image_generation","output_cost_per_image":0.04},
		"github_copilot/x":{"litellm_provider":"github_copilot","mode":"chat","max_tokens":4096}
	},"default":{"input_usd_per_million":10,"output_usd_per_million":30}}`
	var r meter.PriceRequest
	if err := strictjson.Decode([]byte(list), &r); err != nil {
		t.Fatal(err)
	}
	l, skipped, err := r.List()
	if err != nil {
		t.Fatal(err)
	}
	table, err := l.Table(meter.DefaultTable().AsOf)
	if err != nil {
		t.Fatal(err)
	}
	const usd = 1_000_000_000
	write := int64(3.75 * usd)
	want := map[string]meter.Price{
		"anthropic/claude-x": {
			InputNUSD: 3 * usd, CachedInputNUSD: 0.3 * usd, CacheWriteNUSD: &write, OutputNUSD: 15 * usd,
			Long: []meter.LongPrice{{200_000, meter.Price{InputNUSD: 6 * usd, CachedInputNUSD: 0.3 * usd, CacheWriteNUSD: &write, OutputNUSD: 22.5 * usd}}},
		},
		"deepseek/deepseek-x":      {InputNUSD: usd, CachedInputNUSD: usd},
		"together/org/x":           {InputNUSD: 2 * usd, CachedInputNUSD: 2 * usd, OutputNUSD: 2 * usd},
		"bedrock/us.amazon.x-v1:0": {InputNUSD: 4 * usd, CachedInputNUSD: 4 * usd},
		"dashscope/tiers": {
			InputNUSD: usd, CachedInputNUSD: usd, OutputNUSD: 5 * usd,
			Long: []meter.LongPrice{{32_000, meter.Price{InputNUSD: 2 * usd, CachedInputNUSD: 2 * usd, OutputNUSD: 6 * usd}}},
		},
	}
	if diff := cmp.Diff(want, table.Prices); diff != "" {
		t.Error(diff)
	}
	if !slices.Equal(skipped.Unpriced, []string{"github_copilot/x", "half"}) || skipped.Others != 1 || len(skipped.Warnings()) != 2 {
		t.Errorf("left out: %+v", skipped)
	}
	again, err := table.List().Table(table.AsOf)
	if diff := cmp.Diff(table.Prices, again.Prices); err != nil || diff != "" {
		t.Errorf("what is shown can't be sent back: %v %s", err, diff)
	}
}

// A list whose entries are all skipped would only remove the stored prices.
func TestPriceRequest_NothingUsable(t *testing.T) {
	var request meter.PriceRequest
	text := `{"models":{"half":{"input_cost_per_token":2e-8,"litellm_provider":"openai","mode":"chat"}}}`
	if err := json.Unmarshal([]byte(text), &request); err != nil {
		t.Fatal(err)
	}

	if list, _, err := request.List(); err == nil || !strings.Contains(err.Error(), "Both prices are required") {
		t.Errorf("got the list %+v and the error %v, want a refusal that asks for both prices", list, err)
	}
}
