// Package vendors has fake model servers, which listen on loopback and behave as the services do that people use: what they refuse, what
// they want back in a conversation, how they end, count, stream and fail. What differs between services is one table (table.go); all
// else is shared. Each request is read from its service's format into a common form, checked as strictly as the service checks it,
// answered, and the answer is written in the service's format.
//
// The prompt says what to answer. Without a directive, a model repeats the last text of the user, or answers with JSON that fits the schema
// in the request. A directive is a line of that text:
//
//	/tools            calls the first offered tool, then the second, then answers with the results: three model calls
//	/parallel         calls the first two offered tools at once, then answers with the results
//	/badcall          calls the first tool with arguments that aren't JSON, then answers
//	/think            thinks before it answers
//	/words N          answers with N words
//	/slow DURATION    is silent for this long before it answers
//	/filtered         stops because of its content filter
//	/cut              breaks the connection in the middle of the answer
//	/late             fails in the middle of the answer, as the service reports that
//	/nonsense         answers with a web page
//	/fail CLASS [N]   fails with key, credit, rate, overload, long, filtered or unknown; with N, only the first N times
//
// Server.Play has a function of the test decide instead.
//
// A stream has about one token in each event, and is written in irregular bursts, which can end inside an
// event or a character. They depend on AGENTOS_TEST_SEED and on the answer. Server.StreamEvenly turns that off.
//
// A server has no rate limits until Server.LimitAsEntryAccount or Server.SetLimits gives it some. A second
// table (metering.go) says what each hosted service counts against them and how it refuses, and names
// the sources.
//
// The package imports nothing of this module, so that tests of any package can use it.
package vendors
