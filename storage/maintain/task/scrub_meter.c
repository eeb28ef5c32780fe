/* scrub_meter.c: see scrub_meter.h. */
#include "storage/maintain/task/scrub_meter.h"

#include "storage/maintain/task/task.h"
#include "storage/protocol/wire/disk_order.h"

/* A row takes about as long as reading so many bytes. */
#define ROW_BYTES (24u << 10)
#define ROW_BYTES_THROTTLED 512u
#define SAMPLE_MS_MIN 500

static struct scrub_sample sample_now(const struct scrub_meter *m, const struct runner *r) {
  struct scrub_sample s = m->sample;
  if (!m->in_page) return s;
  s.ms += env_now_ms(r->o->env) - m->ticked_ms;
  s.spent_bytes += r->pace.spent_bytes - m->ticked_spent_bytes;
  return s;
}

static void meter_tick(struct scrub_meter *m, const struct runner *r) {
  m->sample = sample_now(m, r);
  m->ticked_ms = env_now_ms(r->o->env);
  m->ticked_spent_bytes = r->pace.spent_bytes;
}

void scrub_meter_begin_page(struct scrub_meter *m, const struct runner *r,
                            const struct scrub_state *s) {
  if (m->number != s->number) *m = (struct scrub_meter){s->number, .rows_first = s->rows};
  meter_tick(m, r);
  m->in_page = true;
  m->rows = s->rows;
  m->bytes_left = s->flags & SCRUB_CHUNKS ? work_cursor_bytes_left(s->cursor) : 0;
  m->due_wall_ms = s->flags & SCRUB_HURRIES ? 0 : s->started_ms + r->options.scrub_every_ms / 5;
}

void scrub_meter_end_page(struct scrub_meter *m, const struct runner *r) {
  meter_tick(m, r);
  m->in_page = false;
}

void scrub_meter_forget_rate(struct scrub_meter *m, const struct runner *r) {
  meter_tick(m, r);
  m->sample = m->earlier = (struct scrub_sample){0};
}

void scrub_meter_note_row(struct scrub_meter *m, const struct runner *r, unsigned record_type) {
  if (record_type & RECORD_CHUNK_ONLY && !m->in_chunks) {
    meter_tick(m, r);
    m->in_chunks = true;
    m->earlier = m->sample;
    m->sample = (struct scrub_sample){0};
  }
  m->sample.rows++;
  m->rows += !(record_type & RECORD_ROW_ONLY);
}

void scrub_meter_note_bytes(struct scrub_meter *m, uint64_t bytes) {
  m->sample.bytes += bytes;
  m->bytes += bytes;
  if (m->bytes_left != WORK_BYTES_UNKNOWN) m->bytes_left -= MIN(bytes, m->bytes_left);
}

struct scrub_report scrub_meter_report(const struct scrub_meter *m, const struct runner *r) {
  struct scrub_sample s = sample_now(m, r);
  if (s.ms < SAMPLE_MS_MIN && s.ms < m->earlier.ms) s = m->earlier;
  if (s.ms < (m->in_page ? SAMPLE_MS_MIN : 1)) return (struct scrub_report){0};
  const bool throttled = pace_is_throttled(r, s.spent_bytes, s.ms);
  const uint32_t row_bytes = throttled ? ROW_BYTES_THROTTLED : ROW_BYTES;
  const uint64_t now_ms = env_wall_ms(r->o->env);
  /* The rows from before a restart are assumed to be like those after it. */
  const uint64_t bytes_before = m->bytes / MAX(m->rows - m->rows_first, 1u) * m->rows_first;
  return (struct scrub_report){.row_bytes = row_bytes,
                               .bytes_per_second = (s.bytes + s.rows * row_bytes) * 1000 / s.ms,
                               .bytes_read = bytes_before + m->bytes,
                               .bytes_left = m->bytes_left,
                               .scheduled_ms = m->due_wall_ms - MIN(now_ms, m->due_wall_ms)};
}
