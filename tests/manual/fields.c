/* fields.c: prints the configuration's schema for manual.py. Each line has a field's path, default,
 * range and meaning, with tabs between them. */
#include <stdio.h>

#include "config/schema.h"

static bool has_bounds(enum field_type type) {
  return type == FIELD_UINT || type == FIELD_POWER || type == FIELD_SIZE || type == FIELD_SIZE32 ||
         type == FIELD_SIZE_AUTO || type == FIELD_TIME || type == FIELD_LEVEL ||
         type == FIELD_SWITCH || type == FIELD_DIALECT || type == FIELD_SECRET;
}

int main(void) {
  for (unsigned i = 0; i < schema_field_count; i++) {
    const struct field *f = &schema_fields[i];
    char path[SCHEMA_PATH_BYTES_MAX], range[SCHEMA_RANGE_BYTES_MAX] = "";
    int index = schema_sections[f->section].is_list ? 0 : -1;
    place_path(&(struct place){.section = f->section, .index = index, .field = f->name}, path);
    if (has_bounds(f->type)) schema_range(f, range);
    const char *without_default = f->required ? "required" : "";
    printf("%s\t%s\t%s\t%s\n", path, f->def ? f->def : without_default, range, f->words);
  }
  return 0;
}
