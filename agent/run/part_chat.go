package run

import "github.com/nexixai/agentos/storage"

// ChatCommands are the store commands of calls of the model APIs.
type ChatCommands struct {
	chatFind   storage.Call[chatFindArgs, chatFound]
	chatCaller storage.Call[chatCallerArgs, struct{}]
}

// DefineChat adds the commands to reg.
func DefineChat(reg *storage.Registry) *ChatCommands {
	return &ChatCommands{
		chatFind:   storage.Define(reg, "run.chat_find", evalChatFind),
		chatCaller: storage.Define(reg, "run.chat_caller", evalChatCaller),
	}
}

// ChatService finds or creates the runs that answer calls of the model APIs. It is safe for concurrent use.
type ChatService struct {
	store    storage.Store
	commands *ChatCommands
	runs     *Service
}

// NewChat returns a ChatService.
func NewChat(store storage.Store, c *ChatCommands, runs *Service) *ChatService {
	return &ChatService{store: store, commands: c, runs: runs}
}
