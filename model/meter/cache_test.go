package meter_test

import (
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
)

// Input that is cached for an hour costs twice as much as other input, where writes cost extra at all.
//
// Requirements: B5.
func TestMeter_LongCacheWrites(t *testing.T) {
	t.Parallel()
	plain := meter.Price{InputNUSD: 4e6, CachedInputNUSD: 1e6, OutputNUSD: 1}
	extra := plain
	extra.CacheWriteNUSD = new(int64(5e6))
	m, err := meter.New(meter.Options{Table: meter.Table{Prices: map[string]meter.Price{"b/plain": plain, "b/extra": extra}, Default: plain}})
	if err != nil {
		t.Fatal(err)
	}
	usage := model.Usage{InputTokens: 1111, CachedInputTokens: 1000, CacheWriteTokens: 110, LongCacheWriteTokens: 100}
	for name, want := range map[string]int64{"extra": 1000 + 100*8 + 10*5 + 4, "plain": 1000 + 111*4} {
		if got, _ := m.Cost("b", name, usage); got != want {
			t.Errorf("%s costs %d, want %d", name, got, want)
		}
	}
}
