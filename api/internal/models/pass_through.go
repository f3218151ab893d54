package models

import (
	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// minPassThrough is the total size of long strings below which encoding them costs less than a memo.
const minPassThrough = 4 << 10

// passThrough lets the long strings of the body reach the backend as they came. The strings are found by
// their content, so a text that policy has changed is encoded anew. The memo ends with req.
func (h Handler) passThrough(req *model.ChatRequest) {
	if h.Scanned == nil {
		return
	}
	literals, size := h.Scanned.Literals(), 0
	h.Scanned = nil
	for _, l := range literals {
		size += len(l.Quoted)
	}
	if size < minPassThrough {
		return
	}
	req.Memo = new(memo.Memo)
	for _, l := range literals {
		jsonbody.Remember(req.Memo, l.Text, l.Quoted)
	}
}
