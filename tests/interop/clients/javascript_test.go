package clients_test

import "testing"

// TestJavaScript runs openai.test.mjs with the published npm package (install it with `npm ci --prefix tests/js`).
//
// Requirements: B1, Q2.
func TestJavaScript(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	node(t, "openai", "openai.test.mjs", "AGENTOS_URL="+tn.Base, "AGENTOS_KEY="+tn.Key)
}

// TestJavaScript_FailedStream checks that the AI SDK reports a failed stream once, and as an error.
//
// Requirements: B1.
func TestJavaScript_FailedStream(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	node(t, "ai", "failed-stream.test.mjs", "AGENTOS_URL="+tn.Base, "AGENTOS_KEY="+tn.Key)
}
