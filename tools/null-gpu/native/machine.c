// The simulated host, as the NULL_GPU_* variables describe it. The driver and nvidia-smi both read it here, so they agree.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "null-gpu.h"

static const char *text_setting(const char *variable, const char *fallback) {
  const char *value = getenv(variable);
  return value == NULL || *value == '\0' ? fallback : value;
}

int integer_setting(const char *variable, int fallback) {
  const char *value = text_setting(variable, NULL);
  return value == NULL ? fallback : atoi(value);
}

double number_setting(const char *variable, double fallback) {
  const char *value = text_setting(variable, NULL);
  return value == NULL ? fallback : atof(value);
}

// The variable is NAME:STATUS.
Status injected_error(const char *function) {
  const char *call = text_setting("NULL_GPU_FAILING_CALL", "");
  size_t length = strlen(function);
  return strncmp(call, function, length) == 0 && call[length] == ':' ? atoi(call + length + 1) : SUCCESS;
}

int gpu_count(void) {
  int count = integer_setting("NULL_GPU_COUNT", 1);
  return count > MAX_GPUS ? MAX_GPUS : count;
}

int gpu_pci_bus(int index) { return 0x18 + 8 * index; }

// NULL_GPU_MEMORY lists the sizes in GiB. The last one also holds for all further GPUs.
size_t gpu_total_bytes(int index) {
  const char *size = text_setting("NULL_GPU_MEMORY", "80");
  for (; index > 0 && strchr(size, ',') != NULL; index--) size = strchr(size, ',') + 1;
  return (size_t)atoi(size) << 30;
}

size_t gpu_free_bytes(int index) {
  size_t total = gpu_total_bytes(index), used = (size_t)integer_setting("NULL_GPU_USED_MIB", 0) << 20;
  return used < total ? total - used : 0;
}

// The first byte is 0xa0 plus the index, so "GPU-a1" abbreviates the UUID of GPU 1 and "GPU-a" is ambiguous.
void gpu_uuid_bytes(int index, uint8_t uuid[16]) {
  for (int i = 0; i < 16; i++) uuid[i] = (uint8_t)(0xa0 + index + 37 * i);
  // The last four bytes tell simulated hosts apart.
  uint32_t host = (uint32_t)integer_setting("NULL_GPU_HOST", 0);
  for (int i = 0; i < 4; i++) uuid[15 - i] = (uint8_t)(host >> 8 * i);
}

void gpu_uuid_text(int index, char text[TEXT_SIZE]) {
  uint8_t uuid[16];
  gpu_uuid_bytes(index, uuid);
  text += sprintf(text, "GPU");
  for (int i = 0; i < 16; i++) {
    bool starts_group = i == 0 || i == 4 || i == 6 || i == 8 || i == 10;
    text += sprintf(text, starts_group ? "-%02x" : "%02x", uuid[i]);
  }
}

static int capability_part(int part) {
  int parts[2] = {0, 0};
  sscanf(text_setting("NULL_GPU_CAPABILITY", "9.0"), "%d.%d", &parts[0], &parts[1]);
  return parts[part];
}

int capability_major(void) { return capability_part(0); }
int capability_minor(void) { return capability_part(1); }

const char *driver_version(void) { return text_setting("NULL_GPU_DRIVER", "580.65.06"); }

int driver_cuda_version(void) {
  // Each row is a driver branch and the CUDA release that it came with.
  static const int releases[][2] = {{580, 13000}, {575, 12090}, {570, 12080}, {560, 12060}, {555, 12050}, {550, 12040},
                                    {545, 12030}, {535, 12020}, {530, 12010}, {525, 12000}, {520, 11080}};
  int branch = atoi(driver_version());
  for (size_t i = 0; i < sizeof releases / sizeof *releases; i++) {
    if (branch >= releases[i][0]) return releases[i][1];
  }
  return 11040;
}
