package v2

import (
	"net/http"

	"github.com/go-openapi/strfmt"
	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/respond"
)

// The response of GET /status, with its fields in Alertmanager's order.
type (
	nodeStatus struct {
		Cluster     clusterStatus   `json:"cluster"`
		Config      configStatus    `json:"config"`
		Uptime      strfmt.DateTime `json:"uptime"`
		VersionInfo versionInfo     `json:"versionInfo"`
	}
	clusterStatus struct {
		Name   string       `json:"name,omitempty"`
		Peers  []peerStatus `json:"peers"`
		Status string       `json:"status"`
	}
	peerStatus struct {
		Address string `json:"address"`
		Name    string `json:"name"`
	}
	configStatus struct {
		Original string `json:"original"`
	}
	versionInfo struct {
		Branch    string `json:"branch"`
		BuildDate string `json:"buildDate"`
		BuildUser string `json:"buildUser"`
		GoVersion string `json:"goVersion"`
		Revision  string `json:"revision"`
		Version   string `json:"version"`
	}
)

func (a *API) getStatus(c echo.Context) error {
	st := a.svc.Status()
	b := st.Build
	respond.JSON(c.Response(), http.StatusOK, nodeStatus{
		Cluster: newClusterStatus(&st),
		Config:  configStatus{Original: a.config().Original()},
		Uptime:  strfmt.DateTime(st.Node.Started.Time),
		VersionInfo: versionInfo{
			Branch: b.Branch, BuildDate: b.BuildDate, BuildUser: b.BuildUser,
			GoVersion: b.GoVersion, Revision: b.Revision, Version: backend.AlertmanagerVersion,
		},
	})
	return nil
}

func newClusterStatus(st *model.Status) clusterStatus {
	out := clusterStatus{Status: st.Cluster.Status, Peers: []peerStatus{}}
	if !st.Cluster.Enabled {
		return out
	}
	out.Name = st.Node.Name
	for _, p := range st.Peers {
		if p.Alive {
			out.Peers = append(out.Peers, peerStatus{Address: p.Gossip, Name: p.Name})
		}
	}
	return out
}
