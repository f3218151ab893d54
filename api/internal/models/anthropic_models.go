package models

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// maxAnthropicPage is the largest limit that Anthropic's clients send for the list of models.
const maxAnthropicPage = 1000

// anthropicModel has the fields of a model that Anthropic's libraries read beside its id.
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

// listAnthropicModels is ListModels with the fields and the pagination of Anthropic's list.
func (h Handler) listAnthropicModels() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	infos, err := h.modelsAndAgents(read)
	if err != nil {
		return err
	}
	page, next, more, err := h.anthropicPage(infos)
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
	return h.Reply(http.StatusOK, reply.List("models", slices.DeleteFunc(slices.Clone(page), isAgent)),
		reply.Of("object", "list"), reply.Of("data", data),
		reply.Cursor(next), reply.Of("has_more", more), reply.Of("first_id", first), reply.Of("last_id", last))
}

// anthropicPage returns the models that limit, after_id, before_id and cursor select, and whether
// there are more models in the direction of reading.
func (h Handler) anthropicPage(infos []model.Info) (page []model.Info, next string, more bool, err error) {
	limit := maxAnthropicPage
	if v := h.Query.Get("limit"); v != "" {
		if limit, err = strconv.Atoi(v); err != nil || limit < 1 || limit > maxAnthropicPage {
			return nil, "", false, fault.Invalid("limit", "limit must be a whole number from 1 to %d.", maxAnthropicPage)
		}
	}
	after, before := positionOf(infos, h.Query.Get("after_id")), positionOf(infos, h.Query.Get("before_id"))
	infos = slices.DeleteFunc(slices.Clone(infos), func(m model.Info) bool {
		tooEarly := listPosition(m) <= after
		tooLate := before != "" && listPosition(m) >= before
		return tooEarly || tooLate
	})
	if before != "" {
		slices.SortFunc(infos, func(a, b model.Info) int { return strings.Compare(listPosition(a), listPosition(b)) })
		return infos[max(len(infos)-limit, 0):], "", len(infos) > limit, nil
	}
	page, next, err = request.PageOf(h.Call, "models", limit, infos, listPosition)
	return page, next, next != "", err
}
