package trace

// The names of spans and attributes. Those that begin with gen_ai. are OpenTelemetry's conventions for generative AI, release 0.1.0, all of which are
// still in development; error.type and service.* are stable. The others are our own.
const (
	conventions = "0.1.0"

	invokeAgent = "invoke_agent"
	chat        = "chat"
	executeTool = "execute_tool"

	operationName  = "gen_ai.operation.name"
	agentName      = "gen_ai.agent.name"
	conversationID = "gen_ai.conversation.id"
	providerName   = "gen_ai.provider.name"
	requestModel   = "gen_ai.request.model"
	responseModel  = "gen_ai.response.model"
	inputTokens    = "gen_ai.usage.input_tokens"
	outputTokens   = "gen_ai.usage.output_tokens"
	toolName       = "gen_ai.tool.name"

	// With content only.
	inputMessages  = "gen_ai.input.messages"
	outputMessages = "gen_ai.output.messages"
	toolArguments  = "gen_ai.tool.call.arguments"
	toolResult     = "gen_ai.tool.call.result"

	errorType        = "error.type"
	serviceName      = "service.name"
	serviceNamespace = "service.namespace"
	serviceVersion   = "service.version"

	tenantID     = "agentos.tenant_id"
	runID        = "agentos.run_id"
	runStatus    = "agentos.run.status"
	organization = "agentos.organization"
	nodeID       = "agentos.stack_id"
	attempt      = "agentos.attempt"
	callID       = "agentos.tool_call_id"
	waitsFor     = "agentos.waits_for"
	decision     = "agentos.decision"
	modelRef     = "agentos.model_ref"
	costUSD      = "agentos.cost_usd"
)
