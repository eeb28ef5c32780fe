/* media_type.c: see media_type.h. */
#include "server/s3/dialect/media_type.h"

#include "server/http/token.h"

static const struct {
  const char *extension, *type;
  bool active;
} types[] = {
    {"7z", "application/x-7z-compressed"},
    {"aac", "audio/x-aac"},
    {"apk", "application/vnd.android.package-archive"},
    {"avi", "video/x-msvideo"},
    {"avif", "image/avif"},
    {"bin", "application/octet-stream"},
    {"bmp", "image/x-ms-bmp"},
    {"bz2", "application/x-bzip2"},
    {"css", "text/css", true},
    {"csv", "text/csv"},
    {"doc", "application/msword"},
    {"docx", "application/vnd.openxmlformats-officedocument.wordprocessingml.document"},
    {"epub", "application/epub+zip"},
    {"flac", "audio/x-flac"},
    {"gif", "image/gif"},
    {"gz", "application/gzip"},
    {"heic", "image/heic"},
    {"htm", "text/html", true},
    {"html", "text/html", true},
    {"ico", "image/x-icon"},
    {"ics", "text/calendar"},
    {"jpeg", "image/jpeg"},
    {"jpg", "image/jpeg"},
    {"js", "text/javascript", true},
    {"json", "application/json"},
    {"log", "text/plain"},
    {"m3u8", "application/vnd.apple.mpegurl"},
    {"m4a", "audio/x-m4a"},
    {"md", "text/markdown"},
    {"mjs", "text/javascript", true},
    {"mkv", "video/x-matroska"},
    {"mov", "video/quicktime"},
    {"mp3", "audio/mpeg"},
    {"mp4", "video/mp4"},
    {"mpeg", "video/mpeg"},
    {"ods", "application/vnd.oasis.opendocument.spreadsheet"},
    {"odt", "application/vnd.oasis.opendocument.text"},
    {"ogg", "audio/ogg"},
    {"otf", "font/otf"},
    {"pdf", "application/pdf"},
    {"png", "image/png"},
    {"ppt", "application/vnd.ms-powerpoint"},
    {"pptx", "application/vnd.openxmlformats-officedocument.presentationml.presentation"},
    {"rar", "application/x-rar-compressed"},
    {"rtf", "text/rtf"},
    {"svg", "image/svg+xml", true},
    {"tar", "application/x-tar"},
    {"tif", "image/tiff"},
    {"tiff", "image/tiff"},
    {"ts", "video/mp2t"},
    {"ttf", "font/ttf"},
    {"txt", "text/plain"},
    {"wasm", "application/wasm", true},
    {"wav", "audio/x-wav"},
    {"webm", "video/webm"},
    {"webp", "image/webp"},
    {"woff", "font/woff"},
    {"woff2", "font/woff2"},
    {"xls", "application/vnd.ms-excel"},
    {"xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"},
    {"xml", "text/xml", true},
    {"yaml", "text/yaml"},
    {"yml", "text/yaml"},
    {"zip", "application/zip"},
};

const char *s3_media_type_of(struct slice key) {
  size_t at = key.len;
  while (at > 0 && key.data[at - 1] != '.') at--;
  for (size_t i = 0; at > 0 && i < ARRAY_LEN(types); i++)
    if (http_slice_is(slice_of(key.data + at, key.len - at), types[i].extension))
      return types[i].type;
  return "application/octet-stream";
}

bool s3_media_type_is_passive(struct slice type) {
  /* A browser takes the last type of a list. */
  if (type.len == 0 || memchr(type.data, ',', type.len)) return false;
  type = http_cut(&type, ';');
  for (size_t i = 0; i < ARRAY_LEN(types); i++)
    if (http_slice_is(type, types[i].type)) return !types[i].active;
  return false;
}
