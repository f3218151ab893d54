package api

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// maxAnthropicPage is the largest limit that Anthropic's clients send for the list of models.
const maxAnthropicPage = 1000

// anthropicModel has the members of a model that Anthropic's libraries read beside its id.
type anthropicModel struct {
	Type           string    `json:"type"`
	DisplayName    string    `json:"display_name"`
	CreatedAt      time.Time `json:"created_at"`
	MaxInputTokens int64     `json:"max_input_tokens,omitempty"`
	MaxTokens      int64     `json:"max_tokens,omitempty"`
}

func anthropicModelOf(m *model.Info) anthropicModel {
	return anthropicModel{"model", m.ID, time.Unix(m.Created, 0).UTC(), m.ContextWindowTokens, m.MaxOutputTokens}
}

// listAnthropicModels is listModels with the members and the pagination of Anthropic's list.
func (c *call) listAnthropicModels() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	infos, err := c.modelsAndAgents(read)
	if err != nil {
		return err
	}
	page, next, more, err := c.anthropicPage(infos)
	if err != nil {
		return err
	}
	type entry struct {
		openAIModel
		anthropicModel
	}
	data := make([]entry, len(page))
	for i := range page {
		data[i] = entry{openAIModelOf(&page[i]), anthropicModelOf(&page[i])}
	}
	var first, last *string
	if len(page) > 0 {
		first, last = &page[0].ID, &page[len(page)-1].ID
	}
	return c.reply(http.StatusOK, listOf("models", slices.DeleteFunc(slices.Clone(page), isAgent)),
		member{"object", "list"}, member{"data", data},
		cursorOf(next), member{"has_more", more}, member{"first_id", first}, member{"last_id", last})
}

// anthropicPage returns the models that limit, after_id, before_id and cursor select, and whether
// there are more in the direction of reading.
func (c *call) anthropicPage(infos []model.Info) (page []model.Info, next string, more bool, err error) {
	limit := maxAnthropicPage
	if v := c.query.Get("limit"); v != "" {
		if limit, err = strconv.Atoi(v); err != nil || limit < 1 || limit > maxAnthropicPage {
			return nil, "", false, fault.Invalid("limit", "limit must be a whole number from 1 to %d.", maxAnthropicPage)
		}
	}
	after, before := positionOf(infos, c.query.Get("after_id")), positionOf(infos, c.query.Get("before_id"))
	infos = slices.DeleteFunc(slices.Clone(infos), func(m model.Info) bool {
		return listPosition(m) <= after || before != "" && listPosition(m) >= before
	})
	if before != "" {
		slices.SortFunc(infos, func(a, b model.Info) int { return strings.Compare(listPosition(a), listPosition(b)) })
		return infos[max(len(infos)-limit, 0):], "", len(infos) > limit, nil
	}
	page, next, err = pageOf(c, "models", limit, infos, listPosition)
	return page, next, next != "", err
}
