// Package agentcheck tries an outside agent as its buyers would meet it, and recommends settings.
//
// Its messages are calls of the agent's tool on behalf of invented buyers, so they pass the code and the
// filters of a partner's run. There is no run, so nothing is stored or billed. The check looks for
// random words in the answers. A model may ignore a request or keep a word to itself, so a setting is
// recommended only after a message has worked with it, and no finding says that an agent is safe.
package agentcheck
