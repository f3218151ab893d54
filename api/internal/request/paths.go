package request

const (
	// CardPath is where clients look for the card below an agent's base URL.
	CardPath = "/.well-known/agent-card.json"
	// WholeVerb follows an agent's id in the addresses whose streams have each answer in one piece.
	// The verb is part of the path, because frameworks drop the query of a card's URL.
	WholeVerb = ":whole"
)

// ResponsesPath is the path at which clients create responses in OpenAI's Responses format.
const ResponsesPath = "/v1/responses"

// QualifiedNode is the parameter that holds NODE of a peer's name ORG/NODE. ORG is then in stack_id,
// because httprouter allows only one parameter name at each position.
const QualifiedNode = "node"

// QualifiedAgent is the parameter that holds AGENT of /a2a/TENANT/AGENT. TENANT is then in agent_id.
const QualifiedAgent = "agent"

// StackBPrefix is a second path prefix for the whole API.
const StackBPrefix = "/stack-b"
