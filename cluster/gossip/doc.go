// Package gossip tracks which nodes are alive, using memberlist.
//
// Each node publishes metadata about itself (see Meta) and can broadcast short messages. Any of
// this may be lost or delayed without harm, because no safety decision depends on gossip. The
// package does not depend on Raft, and does not interpret the messages.
//
// Alertmanager's cluster flags keep their meaning: missing peers are resolved and joined again
// until they respond. Nodes of other clusters are refused. Gossip also works if UDP is blocked.
//
// All traffic is encrypted, and unencrypted traffic is rejected.
package gossip
