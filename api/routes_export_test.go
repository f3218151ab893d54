package api

// Routes returns all routes of the API: the operations in its documents.
func (s *Server) Routes() []Route { return s.routes }

// FederationRoutes returns the routes that FederationHandler serves.
func (s *Server) FederationRoutes() []Route { return federationRoutes }

// JoinRoutes returns the routes that JoinHandler serves.
func (s *Server) JoinRoutes() []Route { return joinRoutes }

// SocketRoutes returns the routes that only SocketHandler serves.
func (s *Server) SocketRoutes() []Route { return socketRoutes }
