package peers

import (
	"context"
	"log/slog"

	"tocsin/fsm/model"
)

// WithNodeNames returns a logger that prints each model.NodeID attribute as "name (ID)". nameOf
// must return "" for an unknown node.
func WithNodeNames(logger *slog.Logger, nameOf func(model.NodeID) string) *slog.Logger {
	return slog.New(&namingHandler{logger.Handler(), nameOf})
}

// namingHandler is a slog.Handler that adds names to node IDs.
type namingHandler struct {
	slog.Handler
	nameOf func(model.NodeID) string
}

// Handle implements slog.Handler.
func (h *namingHandler) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		out.AddAttrs(h.annotate(a))
		return true
	})
	return h.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (h *namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	out := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		out[i] = h.annotate(a)
	}
	return &namingHandler{h.Handler.WithAttrs(out), h.nameOf}
}

// WithGroup implements slog.Handler.
func (h *namingHandler) WithGroup(name string) slog.Handler {
	return &namingHandler{h.Handler.WithGroup(name), h.nameOf}
}

// annotate adds the node's name to the attribute, if the attribute's value is a node ID.
func (h *namingHandler) annotate(a slog.Attr) slog.Attr {
	if id, ok := a.Value.Any().(model.NodeID); ok {
		return slog.String(a.Key, h.describe(id))
	}
	return a
}

// describe returns "name (ID)", or the ID alone if the node has no other name.
func (h *namingHandler) describe(id model.NodeID) string {
	if name := h.nameOf(id); name != "" && name != string(id) {
		return name + " (" + string(id) + ")"
	}
	return string(id)
}
