package transport

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/internal/extrabody"
)

// minPrivateText is the length from which errors don't quote a string of an extra body. Shorter ones,
// such as "auto", are ordinary words in other messages.
const minPrivateText = 8

// bodyOf encodes a request with its model's extra body. Adapters never see that, so they can't leave
// it out after a refusal.
func (c *Client) bodyOf(r Request) (jsonbody.Body, error) {
	body, err := encode(r.Memo, r.Body)
	if err != nil || r.Model == "" || len(c.o.ExtraBodies) == 0 {
		return body, err
	}

	untagged := strings.TrimSuffix(r.Model, ":latest") // Ollama's default tag
	for _, name := range []string{r.Model, untagged, untagged + ":latest"} {
		if extra, ok := c.o.ExtraBodies[name]; ok {
			return extrabody.Merge(body, extra)
		}
	}
	return body, nil
}

// privateTexts returns the string values of extra bodies that callers must not read in an error.
func privateTexts(bodies map[string]json.RawMessage) (texts []string) {
	for _, extra := range bodies {
		for token := range rawjson.Tokens(extra) {
			if token.Kind != '"' || token.Name {
				continue
			}
			if text := rawjson.TextOrRaw(extra[token.From:token.To]); len(text) >= minPrivateText {
				texts = append(texts, text)
			}
		}
	}

	slices.Sort(texts)
	return slices.Compact(texts)
}
