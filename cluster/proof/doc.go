// Package proof tracks the secrets of the configuration with which nodes authenticate a join.
//
// A new node proves that it belongs to a cluster by knowing the secrets of the cluster's
// configuration, such as the API keys of its receivers. Package enroll runs that exchange.
package proof
