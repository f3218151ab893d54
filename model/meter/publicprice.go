package meter

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// PublicPrice is the price of a model in the form of LiteLLM's public list. Other members of its entries mean nothing here.
type PublicPrice struct {
	Mode     string `json:"mode"`
	Provider string `json:"litellm_provider"`
	TokenPrice
	// Prices of whole calls whose input is longer than that.
	Input128K       *float64 `json:"input_cost_per_token_above_128k_tokens"`
	CachedInput128K *float64 `json:"cache_read_input_token_cost_above_128k_tokens"`
	CacheWrite128K  *float64 `json:"cache_creation_input_token_cost_above_128k_tokens"`
	Output128K      *float64 `json:"output_cost_per_token_above_128k_tokens"`
	Input200K       *float64 `json:"input_cost_per_token_above_200k_tokens"`
	CachedInput200K *float64 `json:"cache_read_input_token_cost_above_200k_tokens"`
	CacheWrite200K  *float64 `json:"cache_creation_input_token_cost_above_200k_tokens"`
	Output200K      *float64 `json:"output_cost_per_token_above_200k_tokens"`
	Input256K       *float64 `json:"input_cost_per_token_above_256k_tokens"`
	CachedInput256K *float64 `json:"cache_read_input_token_cost_above_256k_tokens"`
	CacheWrite256K  *float64 `json:"cache_creation_input_token_cost_above_256k_tokens"`
	Output256K      *float64 `json:"output_cost_per_token_above_256k_tokens"`
	Input272K       *float64 `json:"input_cost_per_token_above_272k_tokens"`
	CachedInput272K *float64 `json:"cache_read_input_token_cost_above_272k_tokens"`
	CacheWrite272K  *float64 `json:"cache_creation_input_token_cost_above_272k_tokens"`
	Output272K      *float64 `json:"output_cost_per_token_above_272k_tokens"`
	// Tiered are all prices by the length of the input, if the model has no others.
	Tiered []TieredPrice `json:"tiered_pricing"`
}

// TokenPrice are prices in US dollars per token.
type TokenPrice struct {
	InputPerToken       *float64 `json:"input_cost_per_token"`
	CachedInputPerToken *float64 `json:"cache_read_input_token_cost"`
	CacheWritePerToken  *float64 `json:"cache_creation_input_token_cost"`
	OutputPerToken      *float64 `json:"output_cost_per_token"`
}

// TieredPrice are the prices of calls whose input is longer than Range[0].
type TieredPrice struct {
	Range []float64 `json:"range"`
	TokenPrice
}

// Public reports whether the entry was taken from the list, which also has models without a price.
func (p *PublicPrice) Public() bool {
	return p.Mode != "" || p.Provider != "" || p.InputPerToken != nil || p.OutputPerToken != nil
}

// fromPublicList reports whether the entry has more of the public list than the names of its prices.
func (p *PublicPrice) fromPublicList() bool { return p.Mode != "" || p.Provider != "" }

// byTokens reports whether the model is one that services price by tokens.
func (p *PublicPrice) byTokens() bool {
	return slices.Contains([]string{"", "chat", "completion", "responses", "embedding"}, p.Mode)
}

// rates returns the prices per million, and those of long inputs.
func (p *PublicPrice) rates(field string) (base Rates, long []LongPriceRequest, err error) {
	if base, err = p.TokenPrice.rates(field, ""); err != nil {
		return base, nil, err
	}
	for _, l := range []struct {
		above int64
		name  string
		TokenPrice
	}{
		{128_000, "_above_128k_tokens", TokenPrice{p.Input128K, p.CachedInput128K, p.CacheWrite128K, p.Output128K}},
		{200_000, "_above_200k_tokens", TokenPrice{p.Input200K, p.CachedInput200K, p.CacheWrite200K, p.Output200K}},
		{256_000, "_above_256k_tokens", TokenPrice{p.Input256K, p.CachedInput256K, p.CacheWrite256K, p.Output256K}},
		{272_000, "_above_272k_tokens", TokenPrice{p.Input272K, p.CachedInput272K, p.CacheWrite272K, p.Output272K}},
	} {
		rates, err := l.rates(field, l.name)
		if err != nil {
			return base, nil, err
		}
		if rates != (Rates{}) {
			long = append(long, LongPriceRequest{AboveTokens: l.above, Rates: rates})
		}
	}
	for _, t := range p.Tiered {
		rates, err := t.rates(field+".tiered_pricing", "")
		switch {
		case err != nil:
			return base, nil, err
		case len(t.Range) == 0 || t.Range[0] <= 0:
			base = base.or(rates)
		default:
			long = append(long, LongPriceRequest{AboveTokens: int64(min(t.Range[0], maxContext)), Rates: rates})
		}
	}
	return base, long, nil
}

// rates converts the prices. suffix is what follows their names in the entry called field.
func (p *TokenPrice) rates(field, suffix string) (r Rates, err error) {
	for _, part := range []struct {
		name  string
		token *float64
		to    **float64
	}{
		{"input_cost_per_token", p.InputPerToken, &r.Input},
		{"cache_read_input_token_cost", p.CachedInputPerToken, &r.CachedInput},
		{"cache_creation_input_token_cost", p.CacheWritePerToken, &r.CacheWrite},
		{"output_cost_per_token", p.OutputPerToken, &r.Output},
	} {
		if *part.to, err = inMillion(part.token, field+"."+part.name+suffix); err != nil {
			return r, err
		}
	}
	return r, nil
}

// inMillion returns the price of a million tokens, or nil if there is none. The result is exact: for every price up to maxUSD, the rounding
// errors of the multiplications add up to less than half a nano-dollar.
func inMillion(token *float64, field string) (*float64, error) {
	const tokens = 1e6
	if token == nil {
		return nil, nil
	}
	if !(*token >= 0 && *token <= maxUSD/tokens) {
		return nil, fault.Invalid(field, "A price must be between 0 and %d USD per token.", int(maxUSD/tokens))
	}
	usd := *token * tokens
	return &usd, nil
}
