package httpapi

import "github.com/labstack/echo/v4"

// Routes returns all routes of the server.
func (s *Server) Routes() []*echo.Route { return s.echo.Routes() }
