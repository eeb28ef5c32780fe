/* points.h: where a catalog's bucket has the recovery points, which both sites must know. */
#ifndef KOFN_SERVER_S3_HISTORY_POINTS_H
#define KOFN_SERVER_S3_HISTORY_POINTS_H

#define POINTS_FOLDER ".points/"
#define POINTS_FOLDER_END ".points0" /* sorts after its keys */
/* While this object is not empty, a take-over of the backup waits for its confirmation. */
#define POINTS_HOLD POINTS_FOLDER "hold"

#endif
