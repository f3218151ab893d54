package policy

import "github.com/nexixai/agentos/model"

// holdStep is the number of matches between two reservations.
const holdStep = 64

// counted applies a ruleset to one call, whose matches count towards a load.
type counted struct {
	*Rules
	load model.RedactionLoad
}

// Texts implements model.Rules.
func (r counted) Texts(texts []string, path string) ([]string, model.PolicyOutcome, error) {
	return r.texts(&pass{rules: &r.in, tally: newTally(r.load)}, texts, path)
}

// Request implements model.Rules.
func (r counted) Request(req *model.ChatRequest) (*model.ChatRequest, model.PolicyOutcome, error) {
	return r.request(&pass{rules: &r.in, tally: newTally(r.load)}, req)
}

// tally counts the matches of one pass, and stops the pass if its load has no room for them. The
// texts of a stopped pass are incomplete, and must be discarded. A nil tally never stops a pass.
type tally struct {
	load model.RedactionLoad
	kept int // matches in the texts that are finished
	held int // matches for which memory is reserved
	err  error
}

// newTally returns the tally of a pass, which must be ended. It is nil without a load.
func newTally(load model.RedactionLoad) *tally {
	if load == nil {
		return nil
	}
	return &tally{load: load}
}

// allows reports whether the pass may go on, with this many matches in its current text.
func (t *tally) allows(current int) bool {
	if t == nil {
		return true
	}

	matches := t.kept + current
	if t.err == nil && matches >= t.held+holdStep {
		t.held = matches
		t.err = t.load.Hold(matches)
	}
	return t.err == nil
}

// keep adds the matches of a finished text, and reports whether the pass may go on. Each match gets a copy
// of its path, whose length the sender chooses.
func (t *tally) keep(matches int, path string) bool {
	if t != nil {
		t.kept += matches * (1 + len(path)/model.MatchBytes)
	}
	return t.allows(0)
}

// end returns the error that has stopped the pass, or nil.
func (t *tally) end() error {
	if t == nil {
		return nil
	}
	t.load.Done()
	return t.err
}
