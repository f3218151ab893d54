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
