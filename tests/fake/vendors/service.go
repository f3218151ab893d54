package vendors

// Service is a row of the table: how one service behaves where services differ.
type Service struct {
	// Name identifies the service in Start.
	Name string
	// Kind is the format that it speaks: openai, anthropic, ollama or bedrock. Dialect is its variant of OpenAI's format.
	Kind, Dialect string
	// Path is the path of its base URL.
	Path string
	// Keys lists the ways to present a key: "bearer", the name of a header, or "sigv4". None means that no key is needed.
	Keys   []string
	Models []Model

	// What it takes.

	// Bounds lists the names of the parameter that limits the output.
	Bounds []string
	// Unknown is the status for a parameter that the service doesn't know; 0 means that it ignores them.
	Unknown int
	// Also and Not list parameters of OpenAI's format that the service has beside the common ones, or doesn't have.
	Also, Not []string
	// MessageFields lists what a message may have beside role, content and tool calls, if the service refuses all else; nil means that it
	// ignores what it doesn't know. "tool.name" is the field name of a message of the role tool.
	MessageFields []string
	// Structured lists the values of response_format's type that it has.
	Structured []string
	// Responses means that the service has the Responses API too.
	Responses bool
	// Rules are checked for every chat, in order.
	Rules []rule

	// What it answers.

	// Errors has its error for each class, and Form writes the body of an error.
	Errors map[string]Error
	Form   errorForm
	// ID returns the n-th id of a tool call.
	ID func(n int) string
	// Thoughts says where an answer has the model's thoughts; "" means that they are hidden.
	Thoughts string
	// Usage writes the count of tokens.
	Usage usageForm
	// List writes a model for the list of models, and BareList means that the list is not in an object.
	List     func(Model) map[string]any
	BareList bool
	Stream   StreamTraits
	// Ends translates the common end reasons stop, length, tool_calls and content_filter.
	Ends map[string]string
}

// ChatModels returns the names of the service's models that don't embed.
func (s Service) ChatModels() (names []string) {
	for _, m := range s.Models {
		if !m.Embeds {
			names = append(names, m.ID)
		}
	}
	return names
}

// StreamTraits are the particulars of a service's streams in OpenAI's format.
type StreamTraits struct {
	// UsageUnasked means that a stream ends with the usage even if include_usage isn't set.
	UsageUnasked bool
	// WholeCalls means that a tool call arrives in one piece, and NoIndex that its pieces have no index.
	WholeCalls, NoIndex bool
	// CallsEndWithStop means that the end reason of streamed tool calls is "stop".
	CallsEndWithStop bool
	// Comment is sent before the first piece, as a comment.
	Comment string
	// EmptyFirst means that the first piece has no choice.
	EmptyFirst bool
	// ErrorsInside means that an error of a streamed call arrives with status 200 as the first piece; ErrorsAsJSON that it arrives with
	// status 200 as a JSON body instead of a stream.
	ErrorsInside, ErrorsAsJSON bool
	// Channel means that streamed thoughts have the member channel, which no request may have.
	Channel bool
	// LostErrors means that a failure in mid-stream just ends the stream.
	LostErrors bool
}

// Model is one model of a service. Context and Output are its limits in tokens; Output 0 means that only the context limits it.
type Model struct {
	ID              string
	Context, Output int64
	Embeds          bool
	// Thinks means that the model thinks before it calls a tool, even if nobody asked it to.
	Thinks bool
	// Refuses lists parameters that the service refuses for this model only, each with the parameter to use instead, if any.
	Refuses map[string]string
	// Blind means that the model takes no images.
	Blind bool
	// Efforts lists the values of the reasoning effort that the model takes; nil means all.
	Efforts []string
	// Responses says which calls need the Responses API: "" for none, ForTools or Always.
	Responses string
}

// Error is how a service reports a class of failures.
type Error struct {
	Status     int
	Type, Code string
	// Text is the message if the prompt asked for the failure; "" means one that fits most services.
	Text string
	// Wait means that the service says how long to wait.
	Wait bool
}

// The classes of failures.
const (
	BadKey     = "key"
	NoCredit   = "credit"
	RateLimit  = "rate"
	Overloaded = "overload"
	TooLong    = "long"
	Filtered   = "filtered"
	NoModel    = "unknown"
	BadRequest = "invalid"
)

// Silent is the Status of an Error for a failure that the service doesn't report: what comes looks like a success, with Type as the text
// and Code as the end reason.
const Silent = 200

// Usage counts the tokens that a server produced or read. Input includes Cached and Written; Output includes Thoughts.
type Usage struct {
	Input, Cached, Written, Output, Thoughts int64
}

func (u Usage) plus(v Usage) Usage {
	return Usage{u.Input + v.Input, u.Cached + v.Cached, u.Written + v.Written, u.Output + v.Output, u.Thoughts + v.Thoughts}
}

// Lookup returns the row of a service, and false if there is none.
func Lookup(name string) (Service, bool) {
	for _, s := range Services() {
		if s.Name == name {
			return s, true
		}
	}
	return Service{}, false
}
