/* text.c: see text.h. */
#include "config/yaml/text.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"

bool yaml_text_lacks_blank(const uint8_t *at, const uint8_t *end) {
  while (at < end && (*at == ' ' || *at == '-')) at++;
  if (at == end || !islower(*at)) return false;
  while (at < end && (islower(*at) || isdigit(*at) || *at == '_')) at++;
  return end - at >= 2 && at[0] == ':' && at[1] > ' ' && at[1] < 0x80;
}

/* Names the usual cause of an error in a line, where libyaml's words do not. */
static const char *line_hint(struct slice file, size_t number) {
  const uint8_t *at = file.data, *end = file.data + file.len;
  while (number > 0 && at < end) number -= *at++ == '\n';
  for (; at + 2 < end && *at != '\n'; at++) {
    if (memcmp(at, "```", 3) == 0) return " (remove Markdown's ``` lines)";
    if (at[0] == '\t') return " (indent with blanks, not with tabs)";
    if (at[0] == ']' && at[1] == ':' && isdigit(at[2]))
      return " (an IPv6 address needs quotes, as in \"[fd00::1]:9001\")";
  }
  return memmem(file.data, file.len, "\xc2\xa0", 2) ? " (the file has no-break spaces)" : "";
}

/* YAML takes `workers:1` for a text, and fails only at the next line that has content. Returns the
 * line's number, or 0 if neither the failing line nor the one with content before it is one. */
static int line_without_blank(struct slice file, size_t failing) {
  const uint8_t *at = file.data, *end = file.data + file.len;
  int found = 0;
  for (size_t line = 0; line <= failing && at < end; line++) {
    while (at < end && *at == ' ') at++;
    if (yaml_text_lacks_blank(at, end))
      found = found ? found : (int)line + 1;
    else if (line < failing && at < end && !strchr("#\r\n", *at))
      found = 0;
    while (at < end && *at++ != '\n') continue;
  }
  return found;
}

int yaml_text_explain(const yaml_parser_t *parser, struct slice file,
                      struct yaml_text_fault *ret_fault) {
  size_t failing = parser->problem_mark.line;
  *ret_fault = (struct yaml_text_fault){.line = 1};
  if (parser->error == YAML_MEMORY_ERROR) return -ENOMEM;
  if (parser->error == YAML_READER_ERROR) { /* It knows only the offset of the bad byte. */
    for (size_t i = 0; i < MIN(parser->problem_offset, file.len); i++)
      failing += file.data[i] == '\n';
  }
  const char *hint = line_hint(file, failing);
  const char *problem = parser->problem ? parser->problem : "unreadable";
  if (strstr(problem, "UTF-8")) hint = " (save the file as UTF-8)";
  if (parser->context && strstr(parser->context, "scanning an alias"))
    hint = " (a value that begins with * needs quotes)";
  const int line = hint[0] ? 0 : line_without_blank(file, failing);
  ret_fault->line = line ? line : (int)failing + 1;
  snprintf(ret_fault->words, sizeof ret_fault->words, "not YAML: %s%s",
           line ? "a blank must follow the colon" : problem, hint);
  return ERR_INVALID;
}

/* Updates the nesting depth and returns the event's anchor, or NULL if it has none. */
static const yaml_char_t *event_anchor(const yaml_event_t *event, unsigned *depth) {
  switch (event->type) {
    case YAML_SCALAR_EVENT:
      return event->data.scalar.anchor;
    case YAML_SEQUENCE_START_EVENT:
      ++*depth;
      return event->data.sequence_start.anchor;
    case YAML_MAPPING_START_EVENT:
      ++*depth;
      return event->data.mapping_start.anchor;
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
      --*depth;
      return nullptr;
    default:
      return nullptr;
  }
}

int yaml_text_check(struct slice file, unsigned anchors_max, struct yaml_text_fault *ret_fault) {
  yaml_parser_t parser;
  yaml_event_t event;
  unsigned depth = 0, anchors = 0;
  bool end = false;
  *ret_fault = (struct yaml_text_fault){.line = 1};
  if (!yaml_parser_initialize(&parser)) return -ENOMEM;
  yaml_parser_set_input_string(&parser, file.data, file.len);
  while (!ret_fault->words[0] && !end && yaml_parser_parse(&parser, &event)) {
    ret_fault->line = (int)event.start_mark.line + 1;
    if (event_anchor(&event, &depth)) anchors++;
    if (depth > YAML_DEPTH_MAX)
      snprintf(ret_fault->words, sizeof ret_fault->words, "nested deeper than %d levels",
               YAML_DEPTH_MAX);
    else if (anchors > anchors_max)
      snprintf(ret_fault->words, sizeof ret_fault->words, "more than %u anchors", anchors_max);
    end = event.type == YAML_STREAM_END_EVENT;
    yaml_event_delete(&event);
  }
  yaml_parser_delete(&parser);
  return ret_fault->words[0] ? ERR_INVALID : 0;
}
