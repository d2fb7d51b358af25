package cluster

import (
	"context"
	"slices"
	"sync"

	"tocsin/cluster/transport"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// ConfigFilesOfMembers returns the results of Options.ConfigFiles on the other members, including
// those without a vote. complete is false if a member is down or does not respond within five
// seconds, or if this node is not a member.
func (n *Node) ConfigFilesOfMembers(ctx context.Context) (files []model.ConfigFileSums, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	others := slices.DeleteFunc(n.Peers.ListPeers(), func(p model.Peer) bool { return p.Self || !p.IsMember() })
	var (
		mu sync.Mutex // guards files
		wg sync.WaitGroup
	)
	for _, p := range others {
		if !p.Alive {
			continue
		}
		wg.Go(func() {
			var sums model.ConfigFileSums
			response, err := n.client.Call(ctx, p.Raft, transport.KindConfigFiles, nil)
			if err == nil {
				err = wire.DecodeKnown(response, &sums)
			}
			if err != nil {
				n.log.Debug("Failed to get the checksums of a member's configuration files", "node", p.Name, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			files = append(files, sums)
		})
	}
	wg.Wait()
	return files, len(files) == len(others) && n.Raft.IsMember()
}

// handleConfigFiles serves a request from another node's ConfigFilesOfMembers.
func (n *Node) handleConfigFiles() ([]byte, error) {
	if n.opts.ConfigFiles == nil {
		return nil, transport.Refusef("this node has no configuration files")
	}
	return wire.Encode(n.opts.ConfigFiles()), nil
}
