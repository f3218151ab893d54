package query

import (
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/storage"
)

const (
	maxSearchText = 256 // bytes of Filter.Search
	previewBytes  = 200
	// runCost is what examining a run counts against maxSearch, which allows 2,000 for a page. A byte
	// counts as byteCost, because it is decoded and folded.
	runCost, byteCost = maxSearch / 2000, 4
)

// readListed returns a run as lists have it, its request, and the request's size.
func readListed(r storage.Reader, k state.Keys) (*run.Run, *run.Request, int, error) {
	st, rec, req, err := readParts(r, k)
	if err != nil {
		return nil, nil, 0, err
	}
	one, err := assemble(r, st, rec, req, false)
	if err != nil {
		return nil, nil, 0, err
	}
	one.InputPreview = strings.Clone(truncate.WithEllipsis(req.Input.Text, previewBytes))
	if _, in, _ := st.InboundRoot(r); in != nil { // a damaged parent must not hide its child
		one.Buyer = in.Buyer()
	}
	return one, req, len(rec.Request), nil
}

// matchesSearch applies Partner and Search.
func (f *Filter) matchesSearch(r storage.Reader, k state.Keys) (bool, error) {
	one, req, size, err := readListed(r, k)
	if f.searched += runCost + byteCost*size; err != nil {
		return false, err
	}
	seller := ""
	if one.Placement.Phase != "" {
		seller = one.Placement.Organization
	}
	texts := slices.AppendSeq([]string{
		one.ID, one.AgentID, one.Buyer, seller, one.ConversationName, req.Context.UserID, req.Input.Text,
	}, maps.Values(one.Labels))
	if one.Output != nil {
		texts, f.searched = append(texts, one.Output.Text), f.searched+byteCost*len(one.Output.Text)
	}
	if one.Error != nil {
		texts = append(texts, one.Error.Code, one.Error.Message)
	}
	isBuyer := f.Partner == one.Buyer || run.LocalBuyer(f.Partner) == one.Buyer || f.Partner == one.Placement.ForwardedFrom
	if f.Partner != "" && !isBuyer && f.Partner != seller {
		return false, nil
	}
	text := fold(strings.Join(texts, "\n"))
	lacks := func(word string) bool { return !strings.Contains(text, word) }
	return !slices.ContainsFunc(terms(fold(f.Search)), lacks), nil
}

// fold removes differences of case and Unicode form.
func fold(text string) string { return cases.Fold().String(norm.NFKC.String(text)) }

// terms splits a search into its words, and the phrases between quotation marks.
func terms(search string) (all []string) {
	parts := strings.Split(strings.NewReplacer("“", `"`, "”", `"`, "„", `"`).Replace(search), `"`)
	for i, part := range parts {
		if quoted := i%2 == 1 && i < len(parts)-1; quoted {
			all = append(all, part)
		} else {
			all = append(all, strings.Fields(part)...)
		}
	}
	return all
}
