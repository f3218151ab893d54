package nodetest_test

import "testing"

// fasta2a's timestamps have no zone, and a task with a file has its words in the closing message.
//
// Requirements: P10.
func TestFrameworks_TimestampAndClosingMessage(t *testing.T) {
	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		polled := s.order(t, frameworkAgent, input("fasta2a-submitted fasta2a-completed"))
		withFile := s.order(t, frameworkAgent, input("sdk-file-and-words"))

		wantOutput(t, "no zone", s.finish(t, "no zone", polled, soldFee), lampPrice, false)

		const words = "The report is attached. Note that March is missing."
		wantOutput(t, "a file", s.finish(t, "a file", withFile, soldFee), words, true)
	})
}

// Frameworks list an agent's tools and instructions in its card, so an offer repeats only the card's name.
//
// Requirements: P10.
func TestFrameworks_Description(t *testing.T) {
	t.Parallel()
	s := newFrameworkSale(t, "1.0", "peer", "withheld")

	entry := result(s.buyer.GetCatalogEntry(t.Context(), "globex", frameworkAgent))(t)
	if got := jsonOf(t, entry); entry.Details.Description != "shop" || sellersSecrets.MatchString(got) {
		t.Errorf("got the offer %s, want only the card's name", got)
	}
}
