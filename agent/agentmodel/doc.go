// Package agentmodel answers a chat request whose model is "agent/<agent_id>" with a run. It works on
// the gateway's types and the request's headers, so it serves every model API alike.
//
// The history belongs to the client, which may edit, regenerate and compact it. A call therefore
// becomes a run with that history as its input, with three exceptions:
//
//   - A retry attaches to the run of the earlier attempt (chat.Service.OpenChat).
//   - A run that needs a person ends the answer with a link to itself. The call that follows this
//     link in the history belongs to the same run, and gives it the decision or the answer. In a
//     named conversation, a decision finds its run without the link too.
//   - In a named conversation, a history that continues the last turn sends only what is new.
//
// Requests for titles and summaries get no run; see IsSideCall. A new turn in Open WebUI ends the
// turns that its user has abandoned; see Call.CancelAbandoned.
package agentmodel
